package rig

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/quorate/quorate/internal/awsapi"
)

// A Transport answers requests in the goroutine that sends them. A socket would stop the simulated clock.
type Transport func(*http.Request) (*http.Response, error)

// RoundTrip hands the request over as a server would. If a handler aborts, the caller sees a connection that was dropped.
func (t Transport) RoundTrip(request *http.Request) (response *http.Response, err error) {
	defer func() {
		if p := recover(); p != nil {
			if abort, _ := p.(error); !errors.Is(abort, http.ErrAbortHandler) {
				panic(p)
			}
			err = io.ErrUnexpectedEOF
		}
	}()

	received := *request
	received.Host = cmp.Or(request.Host, request.URL.Host) // S3 reads the name of a bucket from the host
	if received.Body == nil {
		received.Body = http.NoBody
	}
	defer received.Body.Close()
	return t(&received)
}

// Direct returns a transport to a handler, such as a simulated region. It sends no request that has been canceled.
func Direct(handler http.Handler) Transport {
	return func(request *http.Request) (*http.Response, error) {
		if err := request.Context().Err(); err != nil {
			return nil, err
		}
		return Serve(handler, request).Result(), nil
	}
}

// Serve returns the handler's response to a request.
func Serve(handler http.Handler, request *http.Request) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)
	return response
}

// NewOperator returns the clients of a user who changes the account beside the service, and needs no permit for that.
func NewOperator(t testing.TB, region string, aws Transport) awsapi.Clients {
	t.Helper()
	clients, err := awsapi.Load(t.Context(), awsapi.Options{
		Region:     region,
		Guard:      func(context.Context, string) error { return nil },
		External:   true,
		HTTP:       &http.Client{Transport: aws},
		MaxBackoff: awsapi.NoBackoff,
	})
	if err != nil {
		t.Fatalf("load the AWS clients: %v", err)
	}
	return clients
}
