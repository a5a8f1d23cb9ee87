package main

import (
	"go/ast"
	"path"
	"slices"
	"strconv"
	"strings"
)

// importRule forbids some folders to import some packages. Each list has paths with spaces between
// them. A path stands for itself and everything below it, unless it ends in $.
type importRule struct {
	// in lists the folders to which the rule applies, and is empty for all. except lists the
	// folders and files to which it does not.
	in, except  string
	deny, allow string
	// testsExempt lets test files import the packages.
	testsExempt bool
	reason      string
}

// purePackages read no clock, do no I/O and start no goroutine.
const purePackages = "consensus/audit$ consensus/command consensus/document consensus/invite consensus/policy " +
	"consensus/rows consensus/state consensus/trust mesh/filter mesh/identity node/plan"

// importRules holds the layers: cmd -> feature, web -> node -> {session, gateway, fleet, mesh,
// consensus} -> mesh/identity, api, internal. The embedded programs import only fleet and what is
// below it.
func importRules() []importRule {
	const (
		subsystemFolders  = "consensus fleet gateway mesh session"
		subsystemPackages = "warren/consensus warren/fleet warren/gateway warren/mesh warren/session"
		// This test needs the errors of libraries, to see that people are not shown them.
		errorTextTest = "node/fault/plain_test.go"
	)
	rules := []importRule{
		{except: "cmd", deny: "warren/cmd", reason: "everything has to work without the command line"},
		{in: "cmd", deny: subsystemPackages, reason: "the command line knows no subsystem; ask through node"},
		{in: "feature", deny: "warren/node$ warren/node/api", testsExempt: true, reason: "a feature gets the core through node/host"},
		{in: "node", deny: "warren/feature warren/web warren/demo", testsExempt: true, reason: "imports point down; declare what the core needs in node/host or node.Config"},
		{in: subsystemFolders, deny: "warren/node warren/feature warren/web", reason: "imports point down; node or a feature passes in what a subsystem needs"},
		{in: "programs", deny: "warren", allow: "warren/programs warren/fleet warren/mesh/identity warren/api warren/internal", reason: "an embedded program knows neither the core nor the trust log; its node sends it what it needs"},
		{in: "mesh/identity$", deny: "warren", allow: "warren/api warren/mesh/identity", reason: "every subsystem imports mesh/identity, so it knows only api"},
		{in: "internal", except: "internal/testing/telemetrytest", deny: "warren", allow: "warren/internal", reason: "everything may import internal, so it imports nothing else of warren"},
		{in: "internal/testing/telemetrytest", deny: "warren", allow: "warren/internal warren/fleet$", reason: "this helper needs only the headers that the root of fleet names"},
		{except: "scripts test bench", deny: "warren/scripts warren/test warren/bench", reason: "those folders build, test and measure the product; what unit tests share belongs in internal/testing"},

		{in: "feature node/host node/presence", deny: "warren/mesh/engine", reason: "each importer compiles the tunnel library's generic types again; use host.Tunnel or host.Router"},
		{in: purePackages, deny: "os syscall golang.org/x/sys net/http math/rand golang.org/x/sync/errgroup", testsExempt: true, reason: "a pure package gives the same answer on every machine; pass values in"},

		{except: "mesh bench/baseline/tailscale", deny: "tailscale.com", reason: "the library has no stable API, so only mesh knows it"},
		{in: "mesh", except: "mesh/engine", deny: "tailscale.com/wgengine", allow: "tailscale.com/wgengine/filter", reason: "only mesh/engine drives wgengine and magicsock"},
		{except: "session/broker " + errorTextTest, deny: "github.com/pion/webrtc github.com/pion/ice github.com/pion/dtls", reason: "only session/broker makes WebRTC connections, so that one place checks fingerprints"},
		{except: "internal/rpc", deny: "connectrpc.com/connect/v2/connecthttp", testsExempt: true, reason: "its defaults drop the messages and hints of errors; use internal/rpc"},
		{except: "consensus/store consensus/archive consensus/sim " + errorTextTest, deny: "github.com/hashicorp/raft github.com/hashicorp/raft-wal go.etcd.io/bbolt", reason: "only consensus/store runs Raft and keeps its log; all others propose and watch"},
	}

	for _, subsystem := range strings.Fields(subsystemFolders) {
		rules = append(rules, importRule{
			in: subsystem, deny: subsystemPackages, allow: "warren/mesh/identity warren/" + subsystem,
			reason: "subsystems never import each other; declare a small interface, and let node pass the other one in",
		})
	}
	return rules
}

// forbids reports whether the rule forbids a Go file to import a package.
func (rule importRule) forbids(file, imported string) bool {
	if rule.testsExempt && strings.HasSuffix(file, "_test.go") {
		return false
	}

	dir := path.Dir(file)
	applies := (rule.in == "" || isListed(rule.in, dir)) && !isListed(rule.except, file)
	return applies && isListed(rule.deny, imported) && !isListed(rule.allow, imported)
}

// isListed reports whether a list of an importRule covers a path.
func isListed(list, name string) bool {
	return slices.ContainsFunc(strings.Fields(list), func(entry string) bool {
		return entry == name+"$" || strings.HasPrefix(name+"/", entry+"/")
	})
}

// checkImports reports the imports of a file that a rule forbids.
func (r *report) checkImports(file string, tree *ast.File) {
	rules := importRules()
	for _, spec := range tree.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		if i := slices.IndexFunc(rules, func(rule importRule) bool { return rule.forbids(file, imported) }); i >= 0 {
			r.find(file, "it may not import %s: %s", imported, rules[i].reason)
		}
	}
}
