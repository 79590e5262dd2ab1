package sync

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/state"
)

// openRepositories opens all configured repositories. It fails if any of them cannot be opened.
func (s *Service) openRepositories(session *state.Session) ([]*repository, error) {
	all := []repositories.Repository{s.cfg.Repository}
	if s.cfg.RepositoriesFile != "" {
		var err error
		if all, err = readRepositoriesFile(s.cfg.RepositoriesFile); err != nil {
			return nil, err
		}
	}
	var repos []*repository
	work := queue.New(s.cfg.Parallel)
	probes := queue.New(probesPerWorker * s.cfg.Parallel)
	for _, r := range all {
		repo, err := s.openRepository(r, work, probes, session)
		if err != nil {
			return nil, fmt.Errorf("%s%w", errorPrefix(r.Name), err)
		}
		repos = append(repos, repo)
	}
	return repos, s.openClaims(repos, session)
}

// errorPrefix returns the prefix of errors about a named repository. It is empty for the only, unnamed repository.
func errorPrefix(name string) string {
	if name == "" {
		return ""
	}
	return "repository " + name + ": "
}

// readRepositoriesFile parses the file given with --repositories. The error lists all its problems, one per line.
func readRepositoriesFile(file string) ([]repositories.Repository, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("--repositories: %w", err)
	}
	found, problems := repositories.Read(file, data)
	if len(problems) > 0 {
		var lines []string
		for _, p := range problems {
			lines = append(lines, p.String())
		}
		return nil, errors.New(strings.Join(lines, "\n"))
	}
	return found, nil
}

// openClaims loads the record, shared by all refs, of which S3 folders, names and AWS resources belong to which cluster. With a
// repositories file, it also loads which repository owns which cluster name, so that no two manage the same cluster.
func (s *Service) openClaims(repos []*repository, session *state.Session) error {
	var refs []*repository
	var names []string
	for _, repo := range repos {
		for _, ref := range repo.allRefs() {
			refs = append(refs, ref)
			names = append(names, ref.refTitle())
		}
	}
	doc, err := session.Open("cluster-claims.json")
	if err != nil {
		return err
	}
	registry, err := openClaimRegistry(doc, names)
	if err != nil {
		return err
	}
	for _, ref := range refs {
		ref.claims = registry
	}
	if s.cfg.RepositoriesFile == "" {
		return nil // the refs of one repository never manage the same cluster
	}
	if doc, err = session.Open("claims.json"); err != nil {
		return err
	}
	claims, err := OpenClaims(doc, names)
	if err != nil {
		return err
	}
	for _, ref := range refs {
		ref.claimant = claims.Claimant(ref.refTitle(), func() { ref.schedule.Wake("") })
	}
	return nil
}

// webhookHandler returns the handler for the webhooks of all repositories. A single repository receives them at any path. Each of
// several repositories receives them at /NAME, provided that it has a webhook secret.
func (s *Service) webhookHandler(repos []*repository) (http.Handler, error) {
	mux := http.NewServeMux()
	if s.cfg.WebhookAddress == "" {
		return mux, nil
	}
	handlers := 0
	for _, repo := range repos {
		if repo.Name != "" && repo.WebhookSecretFile == "" {
			continue // this repository is only polled
		}
		handler, err := newWebhookHandler(repo.Repository, repo.handleWebhook, repo.log)
		if err != nil {
			return nil, fmt.Errorf("%s%w", errorPrefix(repo.Name), err)
		}
		mux.Handle("/"+repo.Name, handler)
		handlers++
	}
	if handlers == 0 {
		return nil, errors.New("--webhook-listen: no repository has a webhookSecretFile, and unsigned webhooks are rejected")
	}
	return mux, nil
}
