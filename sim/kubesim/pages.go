package kubesim

import (
	"reflect"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// answer runs a handler, and returns one page of its result if that is a list. As with a real API server, all pages show the moment
// of the first request.
func (c *Cluster) answer(handle handler, r request) (runtime.Object, *apierrors.StatusError) {
	if r.FormValue("continue") != "" {
		handle = (*Cluster).resumeList
	}
	object, failure := handle(c, r)
	if failure != nil {
		return nil, failure
	}

	limit, _ := strconv.Atoi(r.FormValue("limit")) // zero means no limit
	if limit == 0 || meta.LenList(object) <= limit {
		return object, nil
	}

	c.listCount++
	token := strconv.Itoa(c.listCount)
	c.unsent[token] = sliceList(object, limit, meta.LenList(object))

	page := sliceList(object, 0, limit)
	page.(metav1.ListInterface).SetContinue(token)
	return page, nil
}

func (c *Cluster) resumeList(r request) (runtime.Object, *apierrors.StatusError) {
	token := r.FormValue("continue")
	rest := c.unsent[token]
	if rest == nil {
		return nil, apierrors.NewResourceExpired("the continue token is too old")
	}

	delete(c.unsent, token)
	return rest, nil
}

// sliceList returns a list of the same kind with a range of the items, which it does not copy.
func sliceList(list runtime.Object, from, to int) runtime.Object {
	original := reflect.ValueOf(list).Elem()
	part := reflect.New(original.Type())
	part.Elem().Set(original)
	part.Elem().FieldByName("Items").Set(original.FieldByName("Items").Slice(from, to))
	return part.Interface().(runtime.Object)
}
