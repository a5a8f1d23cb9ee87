package main

import (
	"slices"
	"strings"
	"testing"
)

func isForbidden(file, imported string) bool {
	return slices.ContainsFunc(importRules(), func(rule importRule) bool { return rule.forbids(file, imported) })
}

func TestEachDirectionBetweenTheLayers(t *testing.T) {
	const subsystems = " consensus fleet gateway mesh session"
	const product = "feature web node internal" + subsystems
	mayImport := map[string]string{
		"cmd":     "feature web node internal",
		"feature": product, "web": product,
		"node":      "internal" + subsystems,
		"consensus": "internal", "fleet": "internal", "gateway": "internal", "mesh": "internal", "session": "internal",
		"internal": "",
		"scripts":  "test bench " + product, "test": "scripts bench " + product, "bench": "scripts test " + product,
	}

	for from, allowed := range mayImport {
		for to := range mayImport {
			want := from != to && !slices.Contains(strings.Fields(allowed), to)
			if got := isForbidden(from+"/a/a.go", "warren/"+to+"/b"); got != want {
				t.Errorf("%s imports %s: forbidden is %v, want %v", from, to, got, want)
			}
		}
	}
}

func TestImportsThatOnlySomeFilesMayHave(t *testing.T) {
	for _, c := range []struct{ imports, forbiddenIn, allowedIn string }{
		{"warren/node warren/node/api", "feature/jobs/a.go", "feature/jobs/a_test.go"},
		{"warren/demo warren/feature", "node/a.go", "node/a_test.go"},
		{"warren/mesh/identity", "cmd/warren/a_test.go", "consensus/a.go"},
		{"warren/internal/disk warren/mesh", "mesh/identity/a.go", "mesh/gossip/a.go"},
		{"warren/fleet", "internal/disk/a.go", "internal/testing/telemetrytest/a.go"},
		{"warren/node/host warren/feature warren/consensus/policy warren/mesh/gossip", "programs/poller/a.go programs/telemetry/a_test.go", "web/a.go"},
		{"warren/fleet/series warren/mesh/identity", "internal/disk/a.go", "programs/telemetry/a.go"},
		{"warren/fleet/job", "internal/testing/telemetrytest/a.go", "fleet/a.go"},
		{"warren/mesh/engine", "feature/a.go node/host/a.go node/presence/a.go", "node/a.go"},
		{"os/exec syscall golang.org/x/sys/unix net/http math/rand/v2 golang.org/x/sync/errgroup", "node/plan/a.go consensus/audit/a.go", "node/plan/a_test.go"},
		{"tailscale.com/types/key", "node/a.go", "mesh/relay/a.go"},
		{"tailscale.com/wgengine/magicsock", "mesh/relay/a.go", "mesh/engine/a.go"},
		{"github.com/pion/webrtc/v4 github.com/pion/ice/v4 github.com/pion/dtls/v3", "session/shell/a.go", "session/broker/a.go"},
		{"connectrpc.com/connect/v2/connecthttp", "node/a.go", "internal/rpc/a.go"},
		{"github.com/hashicorp/raft github.com/hashicorp/raft-wal go.etcd.io/bbolt", "node/a.go", "consensus/store/a.go"},
	} {
		for _, imported := range strings.Fields(c.imports) {
			for _, file := range strings.Fields(c.forbiddenIn) {
				if !isForbidden(file, imported) {
					t.Errorf("%s may import %s", file, imported)
				}
			}
			if isForbidden(c.allowedIn, imported) {
				t.Errorf("%s may not import %s", c.allowedIn, imported)
			}
		}
	}
}
