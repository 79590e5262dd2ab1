package web

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"testing"

	"github.com/quorate/quorate/test/framework/stabletest"
)

func TestReleasedAPIFieldsStay(t *testing.T) {
	b := boardWithEnvironments(t)
	must(t, b.auditLog().Begin(startedRecord()))
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	for name, value := range map[string]string{"cluster": ha, "commit": commit, "head": commit, "id": b.newestID(t)} {
		r.SetPathValue(name, value)
	}

	var names []string
	parameter := regexp.MustCompile(`\{\w+\}`)
	for _, v := range (Config{Board: b, Plans: newTestPlans(t, planPage())}).views() {
		p, found := v.buildPage(r)
		if !found {
			t.Fatalf("%s has no page", v.path)
		}

		path := "/api" + parameter.ReplaceAllString(v.path, "*")
		names = append(names, path)
		names = append(names, stabletest.Fields(path+" ", reflect.TypeOf(p.Data), "json")...)
	}
	stabletest.Check(t, stabletest.APIField, names)
}
