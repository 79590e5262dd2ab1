package kubeclient

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

const (
	// listPageSize is the number of objects per page of a list request. It is kubectl's default.
	listPageSize = 500
	// requestTimeout is the default of the API server's --request-timeout. It applies to each page, so a list takes as long as its
	// pages keep arriving.
	requestTimeout = time.Minute
)

// A listPage is a list of the API, such as a *corev1.PodList.
type listPage interface {
	runtime.Object
	GetContinue() string
}

// listEach calls visit with each object that a field selector matches, and holds only one page in memory. An empty selector matches all.
func listEach[L listPage, T runtime.Object](
	ctx context.Context,
	list func(context.Context, metav1.ListOptions) (L, error),
	fieldSelector string,
	visit func(T),
) error {
	options := metav1.ListOptions{Limit: listPageSize, FieldSelector: fieldSelector}
	for {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		page, err := list(limited, options)
		cancel()
		if err != nil {
			return err
		}

		objects, err := meta.ExtractList(page)
		if err != nil {
			return fmt.Errorf("read a page: %w", err)
		}
		for _, object := range objects {
			visit(object.(T))
		}

		options.Continue = page.GetContinue()
		if options.Continue == "" {
			return nil
		}
	}
}
