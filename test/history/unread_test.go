package history

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// ignores reports whether a loss changes only objects in S3 of which this run, which has lost nothing, learns nothing.
//
// The service reaches S3 only by requests. So up to the first one whose answer depends on a lost object, the run with the loss is one
// that could have happened without it. If this run makes no such request until it is at rest, it is also a run with the loss, and has
// been judged. Tags, annotations, notes and caches are never ignored, because their reads cannot be told from others.
func (r lossRun) ignores(l loss) bool {
	places := r.possible[l]
	return l.kind.home == inStore && len(places) > 0 && !slices.ContainsFunc(places, r.requests.dependOn)
}

// objectRequests notes what the service's requests can have told it about the objects in the state store.
type objectRequests struct {
	// isRead is by the URL of each object that a request has named or listed. It is false if the first has replaced or deleted the
	// object without a condition.
	isRead map[string]bool
	// list returns the URLs of Quorate's objects.
	list func() []string
}

// add notes a request that got an answer with this status. It does nothing in a history without a loss.
func (o *objectRequests) add(request *http.Request, status int) {
	if o == nil || !strings.Contains(request.URL.Host, "s3.") {
		return
	}

	// The bucket is in the host's name or in the path.
	const bucket = "s3://" + stateBucket + "/"
	key := strings.TrimPrefix(request.URL.Path, "/")
	if !strings.HasPrefix(request.URL.Host, stateBucket+".") {
		_, key, _ = strings.Cut(key, "/")
	}

	query := request.URL.Query()
	switch {
	case request.Header.Get("X-Amz-Copy-Source") != "":
		o.addList(bucket, false) // Quorate sends none, so it may as well depend on everything
	case key != "":
		isWrite := request.Method == http.MethodPut || request.Method == http.MethodDelete
		hasCondition := request.Header.Get("If-Match")+request.Header.Get("If-None-Match") != ""
		o.addFirst(bucket+key, !isWrite || hasCondition || status >= http.StatusMultipleChoices)
	case request.Method != http.MethodHead && !slices.ContainsFunc(bucketSettings, query.Has):
		o.addList(bucket+query.Get("prefix"), query.Get("delimiter") == "/")
	}
}

// bucketSettings are the parameters of the requests for a bucket that are known to say nothing of its objects.
var bucketSettings = []string{"location", "encryption", "versioning", "lifecycle", "policy", "policyStatus", "publicAccessBlock"}

// addList notes a list, which shows the hash of each object. One that is shallow shows of a subfolder only that it exists, and a loss
// can change that only if all its objects are of one kind.
func (o *objectRequests) addList(prefix string, isShallow bool) {
	if !strings.HasPrefix(prefix, recordsURL) && !strings.HasPrefix(recordsURL, prefix) {
		return
	}

	objects := o.list()
	for _, url := range objects {
		rest, isListed := strings.CutPrefix(url, prefix)
		folder, _, isNested := strings.Cut(rest, "/")
		keepsFolder := func(other string) bool {
			return strings.HasPrefix(other, prefix+folder+"/") && kindOfObject(other) != kindOfObject(url)
		}

		isHidden := isShallow && isNested && slices.ContainsFunc(objects, keepsFolder)
		if isListed && !isHidden {
			o.addFirst(url, true)
		}
	}
}

func (o *objectRequests) addFirst(url string, isRead bool) {
	if _, isNoted := o.isRead[url]; !isNoted {
		o.isRead[url] = isRead
	}
}

// dependOn reports whether any answer may depend on what the object at the URL was before the first request.
func (o *objectRequests) dependOn(url string) bool { return o.isRead[url] }

func TestOnlyWhatNoAnswerDependsOnCountsAsUnread(t *testing.T) {
	const object = "/.quorate/prod/pause.json"
	for _, c := range []struct {
		name, method, target, header string
		status                       int
		want                         bool
	}{
		{"a read", http.MethodGet, object, "", http.StatusOK, true},
		{"a read of its size", http.MethodHead, object, "", http.StatusOK, true},
		{"a read of another object", http.MethodGet, "/.quorate/prod/drift.json", "", http.StatusOK, false},
		{"a write", http.MethodPut, object, "", http.StatusOK, false},
		{"a write that is refused", http.MethodPut, object, "", http.StatusForbidden, true},
		{"a write if it is unchanged", http.MethodPut, object, "If-Match", http.StatusOK, true},
		{"a write if it is missing", http.MethodPut, object, "If-None-Match", http.StatusOK, true},
		{"a copy", http.MethodPut, "/copy", "X-Amz-Copy-Source", http.StatusOK, true},
		{"a list of its folder", http.MethodGet, "/?list-type=2&prefix=.quorate/", "", http.StatusOK, true},
		{"a shallow list of its folder", http.MethodGet, "/?delimiter=/&prefix=.quorate/prod/", "", http.StatusOK, true},
		{"a shallow list above it", http.MethodGet, "/?delimiter=/&prefix=.quorate/", "", http.StatusOK, false},
		{"a list of the bucket", http.MethodGet, "/", "", http.StatusOK, true},
		{"a list of another folder", http.MethodGet, "/?list-type=2&prefix=prod/", "", http.StatusOK, false},
		{"a read of the bucket's settings", http.MethodGet, "/?versioning", "", http.StatusOK, false},
	} {
		for _, bucket := range []string{"https://" + stateBucket + ".s3.amazonaws.com", "https://s3.amazonaws.com/" + stateBucket} {
			request := httptest.NewRequest(c.method, bucket+c.target, nil)
			if c.header != "" {
				request.Header.Set(c.header, "value")
			}

			list := func() []string { return []string{recordsURL + "prod/pause.json", recordsURL + "prod/drift.json"} }
			requests := objectRequests{isRead: map[string]bool{}, list: list}
			requests.add(request, c.status)
			if got := requests.dependOn("s3://" + stateBucket + object); got != c.want {
				t.Errorf("%s at %s: got %t, want %t", c.name, bucket, got, c.want)
			}
		}
	}
}
