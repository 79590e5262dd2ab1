// Command fakekops reports the version that follows the last "version=" in its own file, so a test can make any version by
// appending to a copy. With a URL as its argument, it gets that.
package main

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
)

func main() {
	if os.Args[1] != "version" {
		if _, err := http.Get(os.Args[1]); err != nil {
			panic(err)
		}
		return
	}
	self, _ := os.ReadFile(os.Args[0])
	fmt.Printf("%s\n", self[bytes.LastIndex(self, []byte("version="))+len("version="):])
}
