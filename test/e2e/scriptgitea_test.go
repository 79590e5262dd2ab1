package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/rogpeppe/go-internal/testscript"
	kubewait "k8s.io/apimachinery/pkg/util/wait"

	"github.com/quorate/quorate/test/framework/giteatest"
)

// runWithGitea runs the scripts in the folder. Each gets its own Gitea, with the repository robot/clusters.
func runWithGitea(t *testing.T, folder string) {
	t.Helper()
	setup := install(t, nil)
	params := scriptParams(func(env *testscript.Env) error {
		startGitea(env.T().(scriptQueue).T, env)
		env.Setenv("AWS_REGION", "us-east-1")
		return setup(env)
	})
	params.Condition = func(name string) (bool, error) {
		if name != "pictures" {
			return false, fmt.Errorf("unknown condition %q", name)
		}
		return os.Getenv("QUORATE_SCREENSHOTS") != "", nil
	}
	runScripts(t, params, folder)
}

func startGitea(t *testing.T, env *testscript.Env) {
	gitea := giteatest.Start(t)
	env.Setenv("GITEA", gitea.URL)
	users := map[string]giteatest.User{}
	for _, name := range []string{"robot", "ada", "bob"} {
		users[name] = gitea.CreateUser(t, name)
		env.Setenv(strings.ToUpper(name), users[name].Token)
	}
	robot := users["robot"]
	robot.Do(t, http.MethodPost, "/user/repos", map[string]any{"name": "clusters", "auto_init": true, "default_branch": "main"}, nil)
	for _, name := range []string{"ada", "bob"} {
		robot.Do(t, http.MethodPut, "/repos/robot/clusters/collaborators/"+name, map[string]any{"permission": "write"}, nil)
	}
	env.Setenv("CLONE_URL", users["bob"].GitURL("robot/clusters"))
}

// callGitea sends an API request as the given user, to a path relative to the repository unless it starts with a slash. Gitea
// checks in the background whether a pull request can be merged. Until then it asks the client to try again, so callGitea retries.
func callGitea(user, method, path, body string) (data []byte) {
	if !strings.HasPrefix(path, "/") {
		path = "/repos/robot/clusters/" + path
	}

	exitOnError(kubewait.PollUntilContextTimeout(context.Background(), 200*time.Millisecond, 2*time.Minute, true, func(context.Context) (bool, error) {
		request, err := http.NewRequest(method, os.Getenv("GITEA")+"/api/v1"+path, strings.NewReader(body))
		exitOnError(err)
		request.Header.Set("Authorization", "token "+os.Getenv(strings.ToUpper(user)))
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		exitOnError(err)
		defer response.Body.Close()
		data, err = io.ReadAll(response.Body)
		exitOnError(err)
		if response.StatusCode < 300 {
			return true, nil
		}
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, data)
		if strings.Contains(string(data), "Please try again later") {
			fmt.Fprintln(os.Stderr, err)
			return false, nil
		}
		return false, err
	}))
	return data
}

// exitOnError prints err and exits with code 1, unless err is nil. It is for the helper programs of scripts.
func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// apiMain is the program: api USER METHOD PATH [JSON]
func apiMain() {
	fmt.Printf("%s\n", callGitea(os.Args[1], os.Args[2], os.Args[3], strings.Join(os.Args[4:], "")))
}

// statusesMain is the program: statuses COMMIT
//
// It prints every status that the commit ever had, newest first, one on each line.
func statusesMain() {
	var all []struct {
		Status, Context, Description string
		TargetURL                    string `json:"target_url"`
	}
	exitOnError(json.Unmarshal(callGitea("bob", http.MethodGet, "commits/"+os.Args[1]+"/statuses?sort=leastindex&limit=50", ""), &all))
	for _, s := range all {
		fmt.Printf("%s: %s: %s %s\n", s.Context, s.Status, s.Description, s.TargetURL)
	}
}

// commentsMain is the program: comments NUMBER
//
// It prints the comments of a pull request, with the seconds since they were written.
func commentsMain() {
	var all []struct {
		Body    string
		User    struct{ Login string }
		Updated time.Time `json:"updated_at"`
	}
	exitOnError(json.Unmarshal(callGitea("bob", http.MethodGet, "issues/"+os.Args[1]+"/comments", ""), &all))
	for _, c := range all {
		fmt.Printf("%s, %d s ago: %s\n", c.User.Login, int(time.Since(c.Updated).Seconds()), c.Body)
	}
}

// largestMain is the program: largest GROUP [SIZE]
//
// It prints the maximum size of an Auto Scaling group. With SIZE, it sets the maximum size instead, like a manual change.
func largestMain() {
	cfg, err := config.LoadDefaultConfig(context.Background())
	exitOnError(err)
	client, group := autoscaling.NewFromConfig(cfg), os.Args[1]
	if len(os.Args) > 2 {
		size, err := strconv.ParseInt(os.Args[2], 10, 32)
		exitOnError(err)
		_, err = client.UpdateAutoScalingGroup(context.Background(), &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group, MaxSize: aws.Int32(int32(size))})
		exitOnError(err)
		return
	}
	out, err := client.DescribeAutoScalingGroups(context.Background(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{group}})
	exitOnError(err)
	for _, g := range out.AutoScalingGroups {
		fmt.Println(aws.ToInt32(g.MaxSize))
	}
}
