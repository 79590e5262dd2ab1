package main

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"

	"k8s.io/kops/util/pkg/vfs"
)

// memory is a state store that is nowhere but in this process. kops speaks S3 to it, because a store's URL
// stands in what it renders: an instance must find s3://… there, and no stand-in.
type memory struct {
	region  string // of every bucket
	mu      sync.Mutex
	objects map[string][]byte // by bucket/key
}

func (m *memory) put(path string, data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[path] = data
}

// get is nil for an object that is not there.
func (m *memory) get(path string) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.objects[path]
}

// open serves the store on loopback, and returns kops's file systems with it as S3. kops makes one client for
// each region and keeps it: those made here know this store's address, which the environment forgets again,
// for kops would write it into user data.
func (m *memory) open(ctx context.Context, region string) (*vfs.VFSContext, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("open a store in memory: %w", err)
	}
	go http.Serve(listener, m) //nolint:errcheck,gosec // it ends with the process, and only this process asks
	once := map[string]string{
		"S3_ENDPOINT": "http://" + listener.Addr().String(), "S3_REGION": region, "S3_ACCESS_KEY_ID": "none", "S3_SECRET_ACCESS_KEY": "none",
	}
	for name, value := range once {
		os.Setenv(name, value)
	}
	defer func() {
		for name := range once {
			os.Unsetenv(name)
		}
	}()
	fs := vfs.Context
	for _, home := range []string{region, m.region} {
		os.Setenv("S3_REGION", home)
		first, err := fs.BuildVfsPath("s3://first-" + home + "/object")
		if err != nil {
			return nil, err
		}
		if _, err := first.ReadFile(ctx); !os.IsNotExist(err) {
			return nil, fmt.Errorf("open a store in memory: %w", err)
		}
	}
	os.Setenv("AWS_REGION", region)
	return fs, nil
}

// ServeHTTP speaks as much of S3 as kops does when it renders, and when it makes keys.
func (m *memory) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path, query := strings.Trim(r.URL.Path, "/"), r.URL.Query()
	switch {
	case query.Has("location"):
		fmt.Fprintf(w, "<LocationConstraint>%s</LocationConstraint>", m.region)
	case query.Has("list-type"):
		m.list(w, path, query.Get("prefix"), query.Get("delimiter"))
	case query.Has("encryption"):
		refuse(w, http.StatusNotFound, "ServerSideEncryptionConfigurationNotFoundError")
	case query.Has("policyStatus"): // so kops marks the files that need an ACL in a private bucket
		fmt.Fprint(w, "<PolicyStatus><IsPublic>false</IsPublic></PolicyStatus>")
	case r.Method == http.MethodPut:
		data, err := io.ReadAll(r.Body)
		if err != nil {
			refuse(w, http.StatusBadRequest, "IncompleteBody")
			return
		}
		m.put(path, data)
	default:
		data := m.get(path)
		if data == nil {
			refuse(w, http.StatusNotFound, "NoSuchKey")
			return
		}
		w.Write(data)
	}
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (m *memory) list(w io.Writer, bucket, prefix, delimiter string) {
	type object struct{ Key string }
	answer := struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []object
	}{}
	m.mu.Lock()
	names := slices.Sorted(maps.Keys(m.objects))
	m.mu.Unlock()
	for _, name := range names {
		rest, is := strings.CutPrefix(name, bucket+"/"+prefix)
		if is && (delimiter == "" || !strings.Contains(rest, delimiter)) {
			answer.Contents = append(answer.Contents, object{prefix + rest})
		}
	}
	xml.NewEncoder(w).Encode(answer) //nolint:errcheck // who asked has gone
}
