//go:build machines

package wholecluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	requestInterval = 200 * time.Millisecond
	requestTimeout  = 10 * time.Second
	// retryDelay is client-go's delay before it retries a request whose connection was closed.
	retryDelay = time.Second
)

// startClients starts one client that writes to the API with the current kubeconfig, and one that calls the shop.
func (c *cluster) startClients(t *testing.T) (stop func()) {
	t.Helper()
	stopWriter := c.startWriter(t)
	stopOrders := startClient(t, "shop orders", func(ctx context.Context, _ int) error { return placeOrder(ctx, c.shopHost) })

	return func() {
		stopOrders()
		stopWriter()
	}
}

// startClient sends numbered requests, and retries each once. The returned function stops it, fails the test if a retry failed,
// and returns the numbers of the requests that succeeded.
func startClient(t *testing.T, name string, request func(ctx context.Context, n int) error) (stop func() []int) {
	t.Helper()
	var succeeded []int
	var retried, n int
	var longest time.Duration
	send := func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), requestTimeout)
		defer cancel()
		return request(ctx, n)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		wait.UntilWithContext(ctx, func(context.Context) {
			n++
			start := time.Now()
			if err := send(); err != nil {
				retried++
				logf(t, "%s: retrying request %d: %v", name, n, err)
				<-time.After(retryDelay)
				if err := send(); err != nil {
					t.Errorf("%s: request %d failed again: %v", name, n, err)
					return
				}
			}
			succeeded, longest = append(succeeded, n), max(longest, time.Since(start))
		}, requestInterval)
	})
	stop = sync.OnceValue(func() []int {
		cancel()
		running.Wait()
		logf(t, "%s: %d requests, %d retried, %d failed; the longest took %s", name, n, retried, n-len(succeeded), longest.Round(time.Millisecond))
		if len(succeeded) == 0 {
			t.Errorf("%s: no request succeeded", name)
		}
		return succeeded
	})
	t.Cleanup(func() { stop() })
	return stop
}

// startWriter creates ConfigMaps through the API load balancer. The returned function stops it, and checks that none was lost.
func (e *environment) startWriter(t *testing.T) (stop func()) {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(e.dir, ".kube/config"))
	must(t, err)
	config.QPS = -1
	client, err := kubernetes.NewForConfig(config)
	must(t, err)
	namespace, err := client.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "writes-"}}, metav1.CreateOptions{})
	must(t, err)
	configMaps := client.CoreV1().ConfigMaps(namespace.Name)
	stopClient := startClient(t, "API writes", func(ctx context.Context, n int) error {
		_, err := configMaps.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint(n)}}, metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) { // only the response to the first attempt was lost
			return nil
		}
		return err
	})
	return func() {
		written := stopClient()
		list, err := configMaps.List(t.Context(), metav1.ListOptions{})
		must(t, err)
		exists := map[string]bool{}
		for _, configMap := range list.Items {
			exists[configMap.Name] = true
		}
		if lost := slices.DeleteFunc(written, func(n int) bool { return exists[fmt.Sprint(n)] }); len(lost) > 0 {
			t.Errorf("acknowledged writes were lost: %v", lost)
		}
	}
}

// placeOrder calls the shop through its load balancer, on a new connection.
func placeOrder(ctx context.Context, host string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+"/order", nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return nil
}
