# Configuration of golangci-lint, with the reason for each rule. govet runs the default checks of `go vet`.
version: "2"

run:
  timeout: 30m # enough for a cold cache on two cores
  build-tags: [integration, soak, machines, pictures]

linters:
  default: none
  enable:
    # The standard set.
    - errcheck
    - govet
    - ineffassign
    - staticcheck
    - unused

    # Bugs that matter in a long-running service.
    - bodyclose # a leaked response body is a leaked connection
    - contextcheck # a call that drops its context cannot be stopped by SIGTERM
    - errorlint # == and type assertions miss wrapped errors, and errors are wrapped at package boundaries
    - exhaustive # every switch must handle a new enum value, such as an effect or a verdict
    - nilerr # returning nil after an error can hide drift
    - noctx # an HTTP request without a context can hang forever
    - sloglint # one logging style: attributes instead of formatted text
    - wastedassign # a value that is never read usually means a missing check

    # Size.
    - nakedret # a bare return in a long function hides what it returns

    # Consistent style, so that reviews need not discuss it.
    - copyloopvar # Go 1.22 made copies of loop variables unnecessary
    - dupword # repeated words, such as "the the"
    - errname # ErrX and XError, as the standard library does
    - forbidigo # see below
    - gochecknoinits # main does the wiring; imports have no side effects
    - godox # unfinished work belongs in an issue, not in a TODO comment
    - intrange
    - misspell
    - modernize # Go 1.26 idioms: slices, maps, min, range over int, WaitGroup.Go
    - nolintlint # a nolint directive must name its linter and its reason
    - predeclared # no names that shadow builtins, such as len
    - revive # doc comments and naming; see below
    - unconvert
    - unparam # no parameter that is unused or always has the same value
    - usestdlibvars # http.MethodGet rather than "GET"
    - usetesting # t.Context, t.TempDir, t.Chdir: cleaned up with the test

    # Considered and left out:
    #   funlen, gocognit – a procedure is one function in paragraphs, and a limit would cut it into pieces with one caller each
    #   gochecknoglobals – the tables of resource kinds are globals by design
    #   gosec            – its findings here are file modes and math/rand for jitter
    #   lll              – reviewers judge line length, and AWS calls have long signatures
    #   recvcheck        – container/heap and the JSON interfaces need both kinds of receivers
    #   paralleltest     – with two cores, tests that listen on loopback addresses are better run serially
    #   testpackage      – tests of pure stages inspect unexported tables on purpose
    #   varnamelen, wsl  – a matter of taste
    #   wrapcheck        – errors are wrapped once per boundary, not once per call

  settings:
    errcheck:
      exclude-functions:
        - (net/http.ResponseWriter).Write # fails only if the client has disconnected
        - (*net/http.Server).Serve # always returns an error, even after a normal shutdown
        - fmt.Fprint # the writer is a terminal, a buffer or a hash
        - fmt.Fprintf
        - fmt.Fprintln
        - os.Setenv # fails only for an invalid name
        - os.Unsetenv
    exhaustive:
      # A default clause counts as handling the remaining values.
      default-signifies-exhaustive: true
      # AWS's states are checked. Other third-party enums grow at any time, and only a few of their values matter here.
      # Resource kinds are handled by tables, which internal/archtest checks for completeness.
      ignore-enum-types: ^((reflect|go/.*|github\.com/go-git/.*|go\.yaml\.in/.*)\.|.*/topology\.Kind$)
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^os\.Exit$
          msg: only main exits, so that deferred work is done and tests can run everything else
        - pattern: ^fmt\.Print(f|ln)?$
          msg: write to the writer you were handed; only cmd owns the terminal
        - pattern: ^log\.(Print|Fatal|Panic).*$
          msg: use the slog.Logger you were handed
        - pattern: ^slog\.(Debug|Info|Warn|Error|Log)(Context|Attrs)?$
          msg: use the slog.Logger you were handed, not the default one
        - pattern: ^time\.Sleep$
          msg: wait on a timer together with the context; in tests use testing/synctest or a condition
    misspell:
      ignore-rules: [noteable] # a term of GitLab's API
    modernize:
      disable: [stringsbuilder] # += reads better, and none of these loops is long
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported # every exported name has a doc comment
          arguments: [disableStutteringCheck]
        - name: package-comments # every package has a package comment
        - name: context-as-argument # ctx is the first parameter
        - name: error-return
        - name: error-strings
        - name: var-naming
          # Package sync has the same name as a standard library package. Only a file that imports
          # both needs an alias.
          arguments: [[], [], [{skip-package-name-checks: true}]]
        - name: unexported-return
    staticcheck:
      checks:
        - all
        - -QF* # refactorings for editors, not findings
        - -ST1000 # revive checks package comments, and handles main packages
        - -ST1003 # revive checks names

  exclusions:
    generated: strict
    rules:
      # Tests assert the errors and cases that matter to them, and their work is canceled when they end.
      - path: (_test\.go|^test/framework/mototest/.*\.go)$
        linters: [contextcheck, errcheck, exhaustive, noctx, unparam]
      # Closing a reader cannot lose data. Writers are closed explicitly, and that error is checked.
      - linters: [errcheck]
        text: \.Close. is not checked
      # topology.Resource documents Ref once for all resource kinds.
      - path: ^internal/topology/
        linters: [revive]
        text: exported method \w+\.Ref should have comment
      # Listen does not block, so there is nothing to cancel.
      - linters: [noctx]
        text: net\.Listen(Packet)? must not be called
      # The simulator and its faults run on their own clock, long after the call that started the
      # work has returned.
      - path: ^(sim/(awssim|etcdmanager|kopsnode|standalone)|test/chaos)/
        linters: [contextcheck]
      # A session of the state store has its own timeouts, so that it can still be saved after SIGTERM.
      - path: ^sync/
        linters: [contextcheck]
        text: Flush->upload|Open->loadAndStamp
      # These structs are decoded by name, so they use AWS's spelling.
      - path: ^sim/awssim/
        linters: [revive]
        text: "var-naming: struct field \\w+Ids? should be"
      # cobra gives a command its context when it runs, not when it is constructed.
      - path: (^|/)cmd/
        linters: [contextcheck]
      # Main packages may exit and print. So may a test binary that acts as another process.
      - path: ((^|/)cmd/.*|^hack/testreport/main|^hack/(bundlediff|instancetypes|prices)/main|^test/chaos/(member|mutate)/main|^hack/image/build/main|^test/wholecluster/shop/main|hack/tools/firing/main|_test)\.go$
        linters: [forbidigo]
        text: os\.Exit|fmt\.Print
      # Under synctest, time.Sleep uses a fake clock and takes no real time.
      - path: _test\.go$
        linters: [forbidigo]
        text: time\.Sleep

formatters:
  enable:
    - gofmt
    - goimports # groups: standard library, others, ours
  settings:
    goimports:
      local-prefixes: [github.com/quorate/quorate]

issues:
  # Everything, every time: a hidden finding is a surprise in the next change.
  max-issues-per-linter: 0
  max-same-issues: 0
