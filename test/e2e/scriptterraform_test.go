package e2e

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
)

// terraformFrontMain is the program: terraform-front ADDRESS
//
// It is a proxy for the simulated region. Terraform's provider reads resources that are not simulated, such as network ACLs.
// Those calls get an empty response, and a search by an unknown filter finds the cluster's resources.
func terraformFrontMain() {
	target, err := url.Parse(os.Getenv("AWS_ENDPOINT_URL"))
	exitOnError(err)
	listener, err := net.Listen("tcp", os.Args[1])
	exitOnError(err)
	fmt.Println("listening")
	proxy := httputil.NewSingleHostReverseProxy(target)
	exitOnError(http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		forward := func(body []byte) *httptest.ResponseRecorder {
			answer, request := httptest.NewRecorder(), r.Clone(r.Context())
			request.Body, request.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
			proxy.ServeHTTP(answer, request)
			return answer
		}
		body, _ := io.ReadAll(r.Body)
		form, _ := url.ParseQuery(string(body))
		answer, action := forward(body), form.Get("Action")
		switch text := answer.Body.String(); {
		case answer.Code < http.StatusBadRequest:
		case strings.Contains(text, "The filter"):
			maps.DeleteFunc(form, func(key string, _ []string) bool { return strings.HasPrefix(key, "Filter.") })
			answer = forward([]byte(form.Encode() + "&Filter.1.Name=tag-key&Filter.1.Value.1=KubernetesCluster"))
		case strings.Contains(text, "InvalidAction") && (strings.HasPrefix(action, "Describe") || action == "ModifyListenerAttributes"):
			fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult/></%[1]sResponse>", action)
			return
		}
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		w.Write(answer.Body.Bytes())
	})))
}
