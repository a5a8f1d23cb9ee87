# Linters that find bugs or bad shape; none that counts lines or styles names.
# Every rule says why it is there. An exception is a nolint comment that names
# the linter and gives its reason (nolintlint sees to both).
version: "2"

run:
  timeout: 45m
  relative-path-mode: cfg
  modules-download-mode: readonly

linters:
  default: none
  enable:
    - asasalint # a slice passed as one variadic argument
    - bidichk # text that reads other than it runs
    - bodyclose # response bodies left open
    - containedctx # a context kept in a struct outlives its call
    - depguard # libraries that are not used; scripts/shape/layers.go has the layers
    - durationcheck # a duration times a duration
    - errcheck # errors nobody looks at
    - errorlint # comparisons that fail on wrapped errors
    - exhaustive # a switch that forgets a kind
    - fatcontext # a context that grows in a loop
    - forbidigo # calls that break a rule of the tree
    - gochecknoglobals # package-level mutable state
    - gochecknoinits # work done by importing
    - govet
    - ineffassign # values nobody reads
    - makezero # append to a slice that has length already
    - nilnesserr # a nil error returned for another one
    - noctx # network calls that cannot be cancelled
    - nolintlint # exceptions without a reason, or that except nothing
    - sloglint # one way to log
    - staticcheck
    - unused # dead code
    - usetesting # os and context calls that testing does better

  settings:
    errcheck:
      exclude-functions:
        # What is printed for people is not worth a second message, and buffers
        # and hashes never fail.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (hash.Hash).Write
    errorlint:
      errorf: true
    exhaustive:
      default-signifies-exhaustive: true
    govet:
      enable:
        - nilness
        - unusedwrite
    nolintlint:
      require-explanation: true
      require-specific: true
    sloglint:
      no-global: all
      no-mixed-args: true
      static-msg: true
      key-naming-case: snake
    staticcheck:
      checks:
        - SA*
        - S1*
        - ST1005 # error strings: lower case, no full stop
    usetesting:
      context-background: false # what tidies up outlives t.Context()
      context-todo: true
      os-chdir: true
      os-mkdir-temp: true
      os-setenv: true
      os-temp-dir: true
      os-create-temp: true

    depguard:
      rules:
        templates:
          list-mode: lax
          files: ["$all", "!$test", "!${config-path}/programs/telemetry/**", "!${config-path}/programs/poller/**"]
          deny:
            - pkg: text/template
              desc: it calls methods by name, so that the linker keeps all there are; 13 MB of binary, 20 MB of memory
            - pkg: html/template
              desc: it calls methods by name, so that the linker keeps all there are; 13 MB of binary, 20 MB of memory
        everywhere:
          list-mode: lax
          files: ["$all"]
          deny:
            - pkg: github.com/pion/webrtc/v3
              desc: its DTLS draws random AES-GCM nonces (CVE-2026-26014) and has no fix; use v4
            - pkg: github.com/pion/webrtc$
              desc: unmaintained since v3; use v4
            - pkg: github.com/pion/dtls/v2
              desc: random AES-GCM nonces (CVE-2026-26014), no fix; use v3
            - pkg: github.com/stretchr/testify
              desc: tests use testing and go-cmp
            - pkg: go.uber.org/mock
              desc: fakes are small structs beside the real thing
            - pkg: github.com/golang/mock
              desc: fakes are small structs beside the real thing
            - pkg: io/ioutil
              desc: replaced by io and os
            - pkg: log$
              desc: log/slog, injected
            - pkg: plugin
              desc: one static binary; plug-ins are explicit lists in node

    forbidigo:
      analyze-types: true
      exclude-godoc-examples: false
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          pkg: ^time$
          msg: a pure package reads no clock and waits for nothing; take the time as a parameter
        - pattern: ^slog\.(Debug|Info|Warn|Error|Log|New|With|Default|SetDefault|Logger)
          pkg: ^log/slog$
          msg: a pure package logs nothing; return an error or a value that says it
        - pattern: ^net\.(Dial|Listen|Lookup|Resolve|Interface|FileConn|FileListener|Pipe|DefaultResolver)
          pkg: ^net$
          msg: a pure package dials nothing and asks nobody
        - pattern: ^rand\.
          pkg: ^crypto/rand$
          msg: apply and plan give the same on every machine; take random bytes as a parameter
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: a sleep cannot be cancelled; select on a timer and ctx.Done()
        - pattern: ^fmt\.(Print|Printf|Println)$
          pkg: ^fmt$
          msg: only cmd prints; return it or log it
        - pattern: ^(print|println)$
          msg: only cmd prints; return it or log it
        - pattern: ^os\.Exit$
          pkg: ^os$
          msg: only main ends the process; return an error
        - pattern: ^http\.(DefaultClient|DefaultTransport|DefaultServeMux|Handle|HandleFunc|ListenAndServe|ListenAndServeTLS|Serve|ServeTLS)$
          pkg: ^net/http$
          msg: the process-wide client and mux have no deadlines and no owner; make one
        - pattern: ^slog\.(Default|SetDefault)$
          pkg: ^log/slog$
          msg: the logger is injected
        - pattern: ^InsecureSkipVerify$
          msg: right only beside a VerifyConnection that pins the key; say so in the nolint
        - pattern: ^gob\.
          pkg: ^encoding/gob$
          msg: bytes that leave the process are protobuf, whose schema is guarded

  exclusions:
    generated: lax
    paths:
      - ^api/
    rules:
      # Closing what was only read has no consequence; what was written is
      # flushed and checked where durability is promised.
      - linters: [errcheck]
        text: Error return value of .*\.Close. is not checked
      # Waiting on a channel of errors for somebody's end.
      - linters: [errcheck]
        text: ^Error return value is not checked
      - linters: [errcheck]
        path: (_test\.go$|/[a-z]+test/)
        text: Error return value of .*(Deadline|RemoveAll|Kill|Copy). is not checked
      - linters: [forbidigo]
        text: a pure package
        path-except: ^(consensus/(state|command|policy|trust|invite|document|rows|audit)|node/plan|mesh/(identity|filter))/
      # Keys and secrets are made in identity, invite and document.
      - linters: [forbidigo]
        text: apply and plan give the same
        path-except: ^(consensus/(state|command|policy|trust|audit)|node/plan|mesh/filter)/
      - linters: [forbidigo]
        text: only cmd prints
        path: ^(cmd|scripts|test|bench)/
      - linters: [forbidigo]
        text: only main ends the process
        path: ^(cmd/warren|programs/telemetry|programs/poller|(scripts|test|bench)/[a-z]+)/main\.go$
      # Tests wait, print, keep tables, and may die.
      - path: (_test\.go$|/[a-z]+test/|/testdata/)
        linters: [containedctx, forbidigo, gochecknoglobals, noctx]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
