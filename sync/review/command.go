package review

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/sync/hosts/host"
)

// A command is a "/quorate VERB [ARGUMENT]" line in a pull request comment.
type command struct {
	verb     string
	argument string
}

// verbs lists all commands, with the role that each requires and the argument that it takes.
var verbs = map[string]struct {
	role     host.Role
	argument string // the argument's placeholder in usage messages; empty if there is no argument
}{
	"plan":    {host.Write, ""},
	"explain": {host.Write, ""},
	"pause":   {host.Write, "REASON"},
	"resume":  {host.Write, ""},
	"roll":    {host.Admin, "GROUP"},
	"approve": {host.Write, ""},
}

var groupName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9.-]{0,254}$`)

// parseCommand parses the first line of a comment. It ignores later lines, which could quote another comment. isCommand is true
// if the line starts with /quorate. usageError is the reply if that line is not a valid command.
func parseCommand(body string) (c command, usageError string, isCommand bool) {
	line, _, _ := strings.Cut(strings.TrimSpace(body), "\n")
	words := strings.Fields(line)
	if len(words) == 0 || !strings.EqualFold(words[0], "/quorate") {
		return command{}, "", false
	}
	if len(words) == 1 {
		return command{}, "give a command: " + commandUsage(), true
	}
	c = command{words[1], strings.Join(words[2:], " ")}
	verb, known := verbs[c.verb]
	switch {
	case !known:
		return c, "there is no such command; use one of " + commandUsage(), true
	case verb.argument == "" && c.argument != "":
		return c, c.verb + " takes no argument", true
	case verb.argument == "REASON" && c.argument == "":
		return c, "give a reason: /quorate pause REASON", true
	case verb.argument == "GROUP" && !groupName.MatchString(c.argument):
		return c, "name one instance group: /quorate roll GROUP", true
	}
	return c, "", true
}

func commandUsage() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(verbs)) {
		all = append(all, strings.TrimSpace(name+" "+verbs[name].argument))
	}
	return strings.Join(all, ", ")
}

// authorizationRefusal returns the reason why the comment's author, who has the given role, may not run the command. It returns
// an empty string if they may.
func (c command) authorizationRefusal(comment host.Comment, role host.Role) string {
	switch need := verbs[c.verb].role; {
	case comment.Edited:
		return "edited comments are ignored, because other users can edit them; write a new one"
	case role < need:
		return fmt.Sprintf("%s needs %s permission, and you have %s", c.verb, roleName(need), roleName(role))
	}
	return ""
}

func roleName(r host.Role) string {
	return map[host.Role]string{host.None: "none", host.Read: "read", host.Write: "write", host.Admin: "admin"}[r]
}
