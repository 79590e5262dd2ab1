package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/status"
)

// A serviceClient calls the API of a running service, for --server.
type serviceClient struct {
	url, tokenFile string
	// cluster is the cluster to report. It is empty for all.
	cluster string
	// shortName is the first argument, if that is neither a path nor a whole name; see [acceptShortName].
	shortName string
}

// A serviceBoard is the response to GET /api/clusters.
type serviceBoard struct {
	Head     web.Head
	Clusters []web.Cluster
	Standby  string
}

func (s *serviceClient) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&s.url, "server", "", "`URL` of the service to ask; needs no manifests or AWS access (default $QUORATE_SERVER)")
	flags.StringVar(&s.tokenFile, "token-file", "", "file with an OIDC ID token, if --server requires sign-in (default $QUORATE_TOKEN)")

	// A command line that says where the cluster is stays local, so that it works while the service is down.
	cli.AddCheck(cmd, func() error {
		isLocal := flags.Changed("file") || flags.Changed("state-store") || s.hasPathArgument(flags.Args())
		if s.url != "" && isLocal {
			return errors.New("--server takes no PATH, --file or --state-store; name a cluster instead")
		}
		if !flags.Changed("server") && !isLocal {
			s.url = os.Getenv("QUORATE_SERVER")
		}
		if s.url != "" && !strings.Contains(s.url, "://") {
			return fmt.Errorf("--server and $QUORATE_SERVER need a URL, such as https://%s", s.url)
		}
		return nil
	})
}

func (s *serviceClient) hasPathArgument(args []string) bool {
	return len(args) > 1 || (len(args) == 1 && !isClusterName(args[0]) && s.shortName == "")
}

// fetchStatuses returns the service's statuses, the most urgent first. It prints the warnings and errors of the head commit
// to problems. If the commit has errors, it returns both the statuses and errProblems.
func (s *serviceClient) fetchStatuses(ctx context.Context, problems io.Writer) ([]status.Status, error) {
	board, err := s.getBoard(ctx)
	if err != nil {
		return nil, err
	}
	printHeadProblems(problems, board.Head)

	statuses, err := s.selectStatuses(board)
	if err != nil {
		return nil, err
	}
	if len(board.Head.Problems) > 0 {
		return statuses, errProblems
	}
	return statuses, nil
}

// describeFlags returns the flags with which another command asks the same service.
func (s *serviceClient) describeFlags() string {
	address := s.url
	if parsed, err := url.Parse(address); err == nil {
		address = parsed.Redacted()
	}

	flags := "--server " + address
	if s.tokenFile != "" {
		flags += " --token-file " + s.tokenFile
	}
	return flags
}

// selectStatuses returns the statuses of the selected clusters. It fails if there are none.
func (s *serviceClient) selectStatuses(board serviceBoard) ([]status.Status, error) {
	var statuses []status.Status
	for _, cluster := range board.Clusters {
		if s.cluster == "" || s.cluster == cluster.Name {
			statuses = append(statuses, cluster.Summarize().ThroughService(s.describeFlags()))
		}
	}

	if len(statuses) == 0 {
		return nil, fmt.Errorf("the service knows no cluster %s", cmp.Or(s.cluster, "yet"))
	}
	return statuses, nil
}

// printHeadProblems prints the warnings and the errors of the commit that the service applies.
func printHeadProblems(w io.Writer, head web.Head) {
	for _, warning := range head.Warnings() {
		fmt.Fprintln(w, printable.Line(fmt.Sprintf("warning: %s; %s [%s]", warning.Message, warning.Remedy, warning.Code)))
	}
	for _, problem := range head.Problems {
		fmt.Fprintf(w, "commit %.7s: %s\n", head.Commit.Hash, problem)
	}
}

// getBoard returns all clusters of the service, and the commit that it applies.
func (s *serviceClient) getBoard(ctx context.Context) (serviceBoard, error) {
	var board serviceBoard
	if err := s.getClusters(ctx, &board); err != nil {
		return serviceBoard{}, fmt.Errorf(
			"cannot get the status from --server: %w; with a PATH in its place, this command observes the clusters itself", err)
	}
	if board.Standby != "" {
		return serviceBoard{}, errors.New(printable.Line(board.Standby))
	}
	return board, nil
}

// getCluster returns one cluster of the service.
func (s *serviceClient) getCluster(ctx context.Context, name string) (web.Cluster, error) {
	var board serviceBoard
	if err := s.getClusters(ctx, &board); err != nil {
		return web.Cluster{}, err
	}

	i := slices.IndexFunc(board.Clusters, func(cluster web.Cluster) bool { return cluster.Name == name })
	if i < 0 {
		return web.Cluster{}, fmt.Errorf("the service knows no cluster %s", name)
	}
	return board.Clusters[i], nil
}

// getClusters decodes the response to GET /api/clusters.
func (s *serviceClient) getClusters(ctx context.Context, into any) error {
	request, err := s.newRequest(ctx, http.MethodGet, "/api/clusters", nil)
	if err != nil {
		return err
	}

	response, err := send(request, http.StatusOK)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	const maxResponseBytes = 64 << 20 // a fleet's statuses have a few megabytes
	if err := json.NewDecoder(http.MaxBytesReader(nil, response.Body, maxResponseBytes)).Decode(into); err != nil {
		return fmt.Errorf("decode the response; if the service runs another release, use the quorate of that release: %w", err)
	}
	return nil
}

// post does what a button on the cluster's page does, and returns the header of the response. The service checks that the user is an
// operator. Without sign-in, it records the local user's name.
func (s *serviceClient) post(ctx context.Context, cluster, action string, form url.Values) (http.Header, error) {
	form.Set("user", localUser())
	request, err := s.newRequest(ctx, http.MethodPost, "/clusters/"+cluster+"/"+action, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("Accept", "text/plain")

	response, err := send(request, http.StatusNoContent)
	if err != nil {
		return nil, err
	}
	return response.Header, response.Body.Close()
}

// send returns the response to a request, if it has the wanted status code.
func send(request *http.Request, wantCode int) (*http.Response, error) {
	// Do not follow redirects, so that the token is sent only to this address.
	client := &http.Client{
		Timeout:       30 * time.Second,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}

	if response.StatusCode != wantCode {
		defer response.Body.Close()
		return nil, explainResponse(response)
	}
	return response, nil
}

// newRequest returns a request with the user's token. It refuses to send a token or a password over an insecure connection.
func (s *serviceClient) newRequest(ctx context.Context, method, path string, body io.Reader) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(s.url, "/")+path, body)
	if err != nil {
		return nil, err
	}

	token := os.Getenv("QUORATE_TOKEN")
	if s.tokenFile != "" {
		token, err = host.ReadSecret(s.tokenFile)
		if err != nil {
			return nil, fmt.Errorf("--token-file: %w", err)
		}
	}

	if token != "" || request.URL.User != nil {
		if _, err := host.RequireHTTPS(request.URL); err != nil {
			return nil, err
		}
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	return request, nil
}

// explainResponse returns the error for a response that is not a success.
func explainResponse(response *http.Response) error {
	// A proxy may answer with a whole web page.
	const (
		maxBodyBytes  = 1000
		maxTextLength = 200
	)

	body, _ := io.ReadAll(io.LimitReader(response.Body, maxBodyBytes)) // on an error, the HTTP status alone is reported
	text := printable.Shorten(strings.TrimSuffix(strings.TrimSpace(string(body)), "."), maxTextLength)

	if response.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%s: %s; give an ID token in --token-file or $QUORATE_TOKEN", response.Status, text)
	}
	return fmt.Errorf("%s: %s", response.Status, text)
}
