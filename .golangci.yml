# What the linter insists on, and why. A rule that is not worth a sentence here is not worth an
# interruption either; whatever `go vet` finds is found by govet below with its defaults.
version: "2"

run:
  timeout: 30m # a cold cache on two cores
  build-tags: [integration, soak, machines, pictures]

linters:
  default: none
  enable:
    # The five that everybody runs: they find bugs, not taste.
    - errcheck
    - govet
    - ineffassign
    - staticcheck
    - unused

    # Mistakes that cost a night in a service that talks to AWS.
    - bodyclose # a leaked response body is a leaked connection
    - contextcheck # a call that drops its context cannot be stopped by SIGTERM
    - errorlint # == and type assertions miss wrapped errors, and every boundary wraps
    - exhaustive # a new kind, effect or verdict must be looked at by every switch over it
    - nilerr # returning nil where err was found is how drift goes unnoticed
    - noctx # an HTTP request without a context waits for ever
    - sloglint # one logging style, attributes rather than formatted text
    - wastedassign # a value nobody reads is a question nobody answered

    # Size, which is where the codebases of this field go wrong first.
    - funlen # functions of about ten lines, rarely forty
    - gocognit # long is one thing, deep another
    - nakedret # a bare return in a long function hides what it returns

    # One way to say it, so that reviews are about something else.
    - copyloopvar # Go 1.22 made the copy needless
    - dupword # "the the" in comments that people read for contracts
    - errname # ErrX and XError, as the standard library does
    - forbidigo # see below
    - gochecknoinits # wiring is written down in main, not run by imports
    - godox # unfinished work belongs into an issue
    - intrange
    - misspell
    - modernize # Go 1.26 idioms: slices, maps, min, range over int, WaitGroup.Go
    - nolintlint # an exception names its linter and its reason
    - predeclared # a variable called len
    - revive # exported things have a contract
    - unconvert
    - unparam # a parameter that is always the same is not one
    - usestdlibvars # http.MethodGet rather than "GET"
    - usetesting # t.Context, t.TempDir, t.Chdir: cleaned up with the test

    # Considered and left out:
    #   gochecknoglobals – the visible maps from Kind to row are globals by design
    #   gosec            – its findings here are file modes and math/rand for jitter
    #   lll              – gofmt and reviewers do well; signatures of AWS calls are long
    #   recvcheck        – container/heap and the JSON interfaces need both kinds of receivers
    #   paralleltest     – two cores; tests that listen on loopback addresses are better in turn
    #   testpackage      – tests of pure stages look at unexported rows on purpose
    #   varnamelen, wsl  – taste
    #   wrapcheck        – errors are wrapped once per boundary, not once per call

  settings:
    errcheck:
      exclude-functions:
        - (net/http.ResponseWriter).Write # the client went away; there is nobody left to tell
        - (*net/http.Server).Serve # it returns when the server is closed, and never without an error
        - fmt.Fprint # the terminal went away, or it is a buffer or a hash, which take everything
        - fmt.Fprintf
        - fmt.Fprintln
        - os.Setenv # it fails for a name that is empty or holds "=", and for no other reason
        - os.Unsetenv
    exhaustive:
      # A default clause is an answer, too; what must not happen is no answer.
      default-signifies-exhaustive: true
      # Enums of other people grow when they like, and we name the few values that matter to us.
      # Kinds have tables with a row for each, which internal/archtest counts.
      ignore-enum-types: ^((reflect|go/.*|github\.com/aws/.*|github\.com/go-git/.*|go\.yaml\.in/.*)\.|.*/topology\.Kind$)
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
    funlen:
      lines: 60 # forty is rare; sixty is the point where a reviewer must be asked
      statements: 40
      ignore-comments: true
    gocognit:
      min-complexity: 20
    misspell:
      ignore-rules: [noteable] # GitLab's name for what can have notes
    modernize:
      disable: [stringsbuilder] # += reads better, and none of these loops is long
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported # every public name has its contract
          arguments: [disableStutteringCheck]
        - name: package-comments # every package says which question it answers
        - name: context-as-argument # ctx first, wherever I/O happens
        - name: error-return
        - name: error-strings
        - name: var-naming
          # The house plan names a package sync, after what it does. It may import the standard
          # library's sync itself; only an importer of both must rename one, and that is cmd alone.
          arguments: [[], [], [{skip-package-name-checks: true}]]
        - name: unexported-return
    staticcheck:
      checks:
        - all
        - -QF* # rewrites an editor offers, no findings
        - -ST1000 # package comments are revive's above, which knows about main packages
        - -ST1003 # names are revive's above

  exclusions:
    generated: strict
    rules:
      # Tests are read as tables and conversations: long ones are long lists. What they rely on
      # they assert, what they leave out they leave out on purpose, and their end cancels the rest.
      - path: (_test\.go|^sim/mototest/.*\.go)$
        linters: [funlen, gocognit, contextcheck, errcheck, exhaustive, noctx, unparam]
      # Closing what was only read loses nothing; what was written is closed by hand, and checked.
      - linters: [errcheck]
        text: \.Close. is not checked
      # The contract of these is written once, at topology.Resource; on each kind it would be noise.
      - path: ^topology/
        linters: [revive]
        text: exported method \w+\.(Ref|Needs|Owner|Labels) should have comment
      # Listening waits for nobody, so there is nothing to cancel.
      - linters: [noctx]
        text: net\.Listen(Packet)? must not be called
      # The simulated region does things by itself, on its own clock, long after the call that set
      # them off has been answered. What goes wrong around it does as well.
      - path: ^sim/(awssim|chaos|etcdmanager|kopsnode|standalone)/
        linters: [contextcheck]
      # A session of the state store has its own timeouts, so that it can still be saved after SIGTERM.
      - path: ^sync/
        linters: [contextcheck]
        text: Flush->upload|Open->claim
      # These structs are decoded by name, and AWS spells it this way.
      - path: ^sim/awssim/
        linters: [revive]
        text: "var-naming: struct field \\w+Ids? should be"
      # cobra hands each command its context when it runs, not where it is made.
      - path: (^|/)cmd/
        linters: [contextcheck]
      # main owns the process: it exits and it prints.
      # So does a test binary that plays another process.
      - path: ((^|/)cmd/.*|^hack/testreport/main|^hack/(instancetypes|prices)/main|^sim/chaos/(member|mutate)/main|^hack/image/build/main|^sim/realmachines/shop/main|desired/kops/main|hack/tools/firing/main|_test)\.go$
        linters: [forbidigo]
        text: os\.Exit|fmt\.Print
      # synctest gives tests a clock of their own, in which sleeping costs nothing.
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
