//go:build integration

package mototest_test

import (
	"net/http"
	"testing"

	"github.com/quorate/quorate/test/framework/mototest"
)

func TestServerIsReusedUntilStopped(t *testing.T) {
	var moto mototest.Server
	defer moto.Stop()
	url := moto.URL(t)
	if again := moto.URL(t); again != url {
		t.Errorf("URL returned %s and then %s, want the same server", url, again)
	}
	moto.Stop()
	if response, err := http.Get(url); err == nil {
		response.Body.Close()
		t.Errorf("%s still responds after Stop", url)
	}
}
