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
    - depguard # which package may import which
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
          files: ["$all", "!$test", "!${config-path}/fleet/telemetry/**", "!${config-path}/fleet/poller/**"]
          deny:
            - pkg: text/template
              desc: it calls methods by name, so that the linker keeps all there are; 13 MB of binary, 20 MB of memory
            - pkg: html/template
              desc: it calls methods by name, so that the linker keeps all there are; 13 MB of binary, 20 MB of memory
        # Imports: cmd -> feature -> node -> {session, gateway, fleet, mesh, consensus} ->
        # mesh/identity, api. A longer allow wins over a shorter deny.
        identity:
          list-mode: lax
          files: ["${config-path}/mesh/identity/*.go"]
          allow: [warren/api, warren/mesh/identity]
          deny:
            - pkg: warren
              desc: identity is the leaf every subsystem stands on; it knows only api
        mesh:
          list-mode: lax
          files: ["${config-path}/mesh/**"]
          deny:
            - pkg: warren/cmd
              desc: imports point down; only main is above cmd
            - pkg: warren/node
              desc: imports point down; node passes in what a subsystem needs
            - pkg: warren/feature
              desc: imports point down; a feature passes in what a subsystem needs
            - pkg: warren/web
              desc: imports point down; the console stands above node
            - pkg: warren/consensus
              desc: subsystems never import each other; declare a small interface and let node pass consensus in
            - pkg: warren/session
              desc: subsystems never import each other; declare a small interface and let node pass session in
            - pkg: warren/gateway
              desc: subsystems never import each other; declare a small interface and let node pass gateway in
            - pkg: warren/fleet
              desc: subsystems never import each other; declare a small interface and let node pass fleet in
        consensus:
          list-mode: lax
          files: ["${config-path}/consensus/**"]
          allow: [warren/mesh/identity]
          deny:
            - pkg: warren/cmd
              desc: imports point down; only main is above cmd
            - pkg: warren/node
              desc: imports point down; node passes in what a subsystem needs
            - pkg: warren/feature
              desc: imports point down; a feature passes in what a subsystem needs
            - pkg: warren/web
              desc: imports point down; the console stands above node
            - pkg: warren/mesh
              desc: what all agree on must not depend on how packets travel; of mesh, only mesh/identity
            - pkg: warren/session
              desc: subsystems never import each other; declare a small interface and let node pass session in
            - pkg: warren/gateway
              desc: subsystems never import each other; declare a small interface and let node pass gateway in
            - pkg: warren/fleet
              desc: subsystems never import each other; declare a small interface and let node pass fleet in
        session:
          list-mode: lax
          files: ["${config-path}/session/**"]
          allow: [warren/mesh/identity]
          deny:
            - pkg: warren/cmd
              desc: imports point down; only main is above cmd
            - pkg: warren/node
              desc: imports point down; node passes in what a subsystem needs
            - pkg: warren/feature
              desc: imports point down; a feature passes in what a subsystem needs
            - pkg: warren/web
              desc: imports point down; the console stands above node
            - pkg: warren/mesh
              desc: a session gets its network from node as an interface; of mesh, only mesh/identity
            - pkg: warren/consensus
              desc: a session authorises from the Plan node gives it, never from the log itself
            - pkg: warren/gateway
              desc: subsystems never import each other; declare a small interface and let node pass gateway in
            - pkg: warren/fleet
              desc: subsystems never import each other; declare a small interface and let node pass fleet in
        gateway:
          list-mode: lax
          files: ["${config-path}/gateway/**"]
          allow: [warren/mesh/identity]
          deny:
            - pkg: warren/cmd
              desc: imports point down; only main is above cmd
            - pkg: warren/node
              desc: imports point down; node passes in what a subsystem needs
            - pkg: warren/feature
              desc: imports point down; a feature passes in what a subsystem needs
            - pkg: warren/web
              desc: imports point down; the console stands above node
            - pkg: warren/mesh
              desc: a gateway gets routes and filter from node as values; of mesh, only mesh/identity
            - pkg: warren/consensus
              desc: a gateway works from the Plan node gives it, never from the log itself
            - pkg: warren/session
              desc: subsystems never import each other; declare a small interface and let node pass session in
            - pkg: warren/fleet
              desc: subsystems never import each other; declare a small interface and let node pass fleet in
        fleet:
          list-mode: lax
          files: ["${config-path}/fleet/**"]
          allow: [warren/mesh/identity]
          deny:
            - pkg: warren/cmd
              desc: imports point down; only main is above cmd
            - pkg: warren/node
              desc: imports point down; node passes in what a subsystem needs
            - pkg: warren/feature
              desc: imports point down; a feature passes in what a subsystem needs
            - pkg: warren/web
              desc: imports point down; the console stands above node
            - pkg: warren/mesh
              desc: the fleet gets its network from node as an interface; of mesh, only mesh/identity
            - pkg: warren/consensus
              desc: the fleet works from the records node gives it, never from the log itself
            - pkg: warren/session
              desc: subsystems never import each other; declare a small interface and let node pass session in
            - pkg: warren/gateway
              desc: subsystems never import each other; declare a small interface and let node pass gateway in
        node:
          list-mode: lax
          files: ["${config-path}/node/**"]
          deny:
            - pkg: warren/cmd
              desc: imports point down; node must work without its command line
        kernel:
          list-mode: lax
          files: ["${config-path}/node/**", "!$test"]
          deny:
            - pkg: warren/feature
              desc: the kernel knows no feature; declare what it needs in node/host
            - pkg: warren/web
              desc: the kernel knows no console; cmd passes it in as node.Config.Console
            - pkg: warren/demo
              desc: the demo starts nodes; a node does not know it
        feature:
          list-mode: lax
          files: ["${config-path}/feature/**", "!$test"]
          deny:
            - pkg: warren/cmd
              desc: imports point down; a feature must work without its command line
            - pkg: warren/node$
              desc: a feature gets the kernel through node/host
            - pkg: warren/node/api
              desc: a feature gets the kernel through node/host
        tunnel:
          list-mode: lax
          files: ["${config-path}/feature/**", "${config-path}/node/host/**", "${config-path}/node/presence/**"]
          deny:
            - pkg: warren/mesh/engine
              desc: each importer compiles the tunnel library's generic types again; use host.Tunnel or host.Router
        cmd:
          list-mode: lax
          files: ["${config-path}/cmd/**"]
          deny:
            - pkg: warren/mesh
              desc: the command line knows words, not subsystems; ask through node
            - pkg: warren/consensus
              desc: the command line knows words, not subsystems; ask through node
            - pkg: warren/session
              desc: the command line knows words, not subsystems; ask through node
            - pkg: warren/gateway
              desc: the command line knows words, not subsystems; ask through node
            - pkg: warren/fleet
              desc: the command line knows words, not subsystems; ask through node
        scripts:
          list-mode: lax
          files: ["${config-path}/**", "!${config-path}/scripts/**"]
          deny:
            - pkg: warren/scripts
              desc: scripts build and measure the product; what its tests need too belongs in internal
        internal:
          list-mode: lax
          files: ["${config-path}/internal/**", "!${config-path}/internal/telemetrytest/**"]
          allow: [warren/internal]
          deny:
            - pkg: warren
              desc: everything may import internal, so internal imports nothing else of warren
        # telemetrytest calls the telemetry program with the headers that the root of fleet
        # names. A benchmark in scripts uses it too, so it cannot lie in fleet/internal.
        telemetrytest:
          list-mode: lax
          files: ["${config-path}/internal/telemetrytest/**"]
          allow: [warren/internal, warren/fleet$]
          deny:
            - pkg: warren
              desc: of the subsystems, this helper knows only the root package of fleet
        pure:
          list-mode: lax
          files:
            - "${config-path}/consensus/state/**"
            - "${config-path}/consensus/command/**"
            - "${config-path}/consensus/policy/**"
            - "${config-path}/consensus/trust/**"
            - "${config-path}/consensus/audit/*.go"
            - "${config-path}/consensus/invite/**"
            - "${config-path}/consensus/document/**"
            - "${config-path}/consensus/rows/**"
            - "${config-path}/node/plan/**"
            - "${config-path}/mesh/identity/**"
            - "${config-path}/mesh/filter/**"
            - "!$test"
          deny:
            - pkg: os
              desc: a pure package touches no file, process or environment; take values in
            - pkg: syscall
              desc: a pure package asks nothing of the system
            - pkg: golang.org/x/sys
              desc: a pure package asks nothing of the system
            - pkg: net/http
              desc: a pure package dials nothing
            - pkg: math/rand
              desc: a pure package gives the same answer on every machine; randomness comes in as bytes
            - pkg: golang.org/x/sync/errgroup
              desc: a pure package starts no goroutine
        tailscale:
          list-mode: lax
          files: ["${config-path}/**", "!${config-path}/mesh/**"]
          deny:
            - pkg: tailscale.com
              desc: the overlay's library changes without promises; only mesh knows it, so that it can be replaced there
        engine:
          list-mode: lax
          files: ["${config-path}/mesh/**", "!${config-path}/mesh/engine/**"]
          allow: [tailscale.com/wgengine/filter]
          deny:
            - pkg: tailscale.com/wgengine
              desc: only mesh/engine drives wgengine and magicsock; mesh/filter builds wgengine/filter's rules
        pion:
          list-mode: lax
          files: ["${config-path}/**", "!${config-path}/session/broker/**"]
          deny:
            - pkg: github.com/pion/webrtc
              desc: only session/broker makes WebRTC connections, so that one place checks fingerprints
            - pkg: github.com/pion/ice
              desc: only session/broker makes WebRTC connections
            - pkg: github.com/pion/dtls
              desc: only session/broker makes WebRTC connections
        connect:
          list-mode: lax
          files: ["${config-path}/**", "!${config-path}/internal/rpc/**", "!$test"]
          deny:
            - pkg: connectrpc.com/connect/v2/connecthttp
              desc: its defaults drop the messages and hints of errors; use internal/rpc
        raft:
          list-mode: lax
          files:
            - "${config-path}/**"
            - "!${config-path}/consensus/store/**"
            - "!${config-path}/consensus/archive/**"
            - "!${config-path}/consensus/sim/**"
          deny:
            - pkg: github.com/hashicorp/raft
              desc: only consensus/store wires Raft; all others propose and watch
            - pkg: go.etcd.io/bbolt
              desc: only consensus/store keeps a log on disk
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
        path: ^(cmd/warren|fleet/telemetry|fleet/poller|(scripts|test|bench)/[a-z]+)/main\.go$
      # Tests wait, print, keep tables, and may die.
      - path: (_test\.go$|/[a-z]+test/|/testdata/)
        linters: [containedctx, forbidigo, gochecknoglobals, noctx]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
