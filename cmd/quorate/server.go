package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/web"
)

// A serviceClient reads statuses from the API of a running service, for --server.
type serviceClient struct {
	url, tokenFile string
	// cluster is the cluster to report. It is empty for all.
	cluster string
}

// A serviceBoard is the response to GET /api/clusters.
type serviceBoard struct {
	Head     web.Head
	Clusters []web.Cluster
}

func (s *serviceClient) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&s.url, "server", "", "get the status from the service at this `URL`; needs no manifests or AWS access")
	flags.StringVar(&s.tokenFile, "token-file", "", "file with an OIDC ID token, if --server requires sign-in (default $QUORATE_TOKEN)")
}

// selectCluster limits the client to the cluster from --cluster. It fails if paths are given, because --server reads no manifests.
func (s *serviceClient) selectCluster(cmd *cobra.Command, args []string, cluster string) error {
	if len(args) > 0 || cmd.Flags().Changed("file") {
		return errors.New("--server takes no PATH; choose a cluster with --cluster")
	}
	s.cluster = cluster
	return nil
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

// selectStatuses returns the statuses of the selected clusters. It fails if there are none.
func (s *serviceClient) selectStatuses(board serviceBoard) ([]status.Status, error) {
	var statuses []status.Status
	for _, cluster := range board.Clusters {
		if s.cluster == "" || s.cluster == cluster.Name {
			statuses = append(statuses, cluster.Summarize())
		}
	}

	if len(statuses) == 0 {
		return nil, fmt.Errorf("the service knows no cluster %s", cmp.Or(s.cluster, "yet"))
	}
	return statuses, nil
}

// printHeadProblems prints the warning and the errors of the commit that the service applies.
func printHeadProblems(w io.Writer, head web.Head) {
	if warning := head.Warning; warning != nil {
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
			"cannot get the status from --server: %w; without --server, this command observes the clusters itself", err)
	}
	return board, nil
}

// getClusters decodes the response to GET /api/clusters.
func (s *serviceClient) getClusters(ctx context.Context, into any) error {
	request, err := s.newRequest(ctx, "/api/clusters")
	if err != nil {
		return err
	}

	// Do not follow redirects, so that the token is sent only to this address.
	client := &http.Client{
		Timeout:       30 * time.Second,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return explainResponse(response)
	}

	const maxResponseBytes = 64 << 20 // a fleet's statuses have a few megabytes
	if err := json.NewDecoder(http.MaxBytesReader(nil, response.Body, maxResponseBytes)).Decode(into); err != nil {
		return fmt.Errorf("decode the response: %w", err)
	}
	return nil
}

// newRequest returns a GET request with the user's token. It refuses to send a token or a password over an insecure connection.
func (s *serviceClient) newRequest(ctx context.Context, path string) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(s.url, "/")+path, nil)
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
	text := printable.Shorten(strings.TrimSpace(string(body)), maxTextLength)

	if response.StatusCode == http.StatusUnauthorized {
		return fmt.Errorf("%s: %s; give an ID token in --token-file or $QUORATE_TOKEN", response.Status, text)
	}
	return fmt.Errorf("%s: %s", response.Status, text)
}
