//go:build unix

package system

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/feature"
	"warren/gateway/clients"
	"warren/internal/testing/porttest"
	"warren/mesh/identity"
	"warren/node"
	"warren/node/enrol"
	"warren/node/platform"
	"warren/node/proposer"
	"warren/node/statedir"
	"warren/node/view"
)

// spoken is what a node logs.
type spoken struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (s *spoken) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *spoken) has(word string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.text.String(), word)
}

// TestRecordIsRenewed: a machine whose record ends in 20 of its 90 days asks for
// more, in vain while the controller is down, and has it once it is up.
func TestRecordIsRenewed(t *testing.T) {
	folder := func() statedir.Files {
		dir, err := os.MkdirTemp(workspace, "renew") //nolint:usetesting // a short path, for the socket
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(dir, platform.DirMode); err != nil {
			t.Fatal(err)
		}
		return statedir.At(platform.Dir(dir))
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	hq := folder()
	kiosk := folder()
	now := time.Now()
	m, err := enrol.Found(hq, enrol.Founding{Mesh: "home", Node: "hq", UID: os.Getuid(), Now: now, Range: netip.MustParsePrefix("10.99.0.0/16")})
	must(err)
	mesh, err := m.MeshID()
	must(err)
	kept, err := hq.Technician()
	must(err)
	key, err := kiosk.EnsureNodeKey()
	must(err)
	held, err := view.Open(mesh, hq.View())
	must(err)
	log := held.Now().Log
	ipv4, err := log.FreeIPv4(key.ID())
	must(err)
	entry, err := trust.SignEntry(log.Draft(now, &warrenv1.DeviceRecord{
		Key: key.Public(), Name: "kiosk", Roles: []string{"device"}, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: ipv4.AsSlice(), NotBefore: now.Unix(), NotAfter: now.Add(20 * 24 * time.Hour).Unix(),
	}), ed25519.NewKeyFromSeed(kept.Seed))
	must(err)
	_, err = held.Merge(&warrenv1.View{FromSequence: log.Len(), Entries: []*warrenv1.Statement{entry}})
	must(err)
	data, err := hq.View().Load()
	must(err)
	must(kiosk.View().Store(data))
	ports := [2]int{porttest.Port(t), porttest.Port(t)}
	controller, err := hq.NodeKey()
	must(err)
	must(kiosk.SaveMember(statedir.Member{
		Mesh: m.Mesh, MeshName: m.MeshName, Name: "kiosk", Role: "device",
		Controllers: []statedir.Controller{{Node: controller.ID().String(), Address: fmt.Sprintf("127.0.0.1:%d", ports[0])}},
	}))

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	run := func(h statedir.Files, port int, log *spoken) {
		running.Go(func() {
			err := node.Run(ctx, node.Config{
				Features: feature.All(), Dir: h.Dir(), Up: platform.Config{Listen: fmt.Sprintf(":%d", port), Loopback: true},
				RenewEvery: 50 * time.Millisecond, Log: slog.New(slog.NewTextHandler(log, nil)),
			})
			if err != nil && ctx.Err() == nil {
				t.Errorf("node: %v", err)
			}
		})
	}
	var said, other spoken
	run(kiosk, ports[1], &said)
	until(t, timeout, "it asked, in vain", func() bool { return said.has("own record was not renewed") })
	run(hq, ports[0], &other)
	until(t, timeout, "its record is renewed", func() bool {
		v, err := view.Open(mesh, kiosk.View())
		if err != nil || v.Now().Log == nil {
			return false
		}
		d, ok := v.Now().Log.Device(key.ID())
		return ok && d.NotAfter.After(now.Add(80*24*time.Hour))
	})

	// Gateways, be they controllers or not, do the same for their WireGuard clients.
	remote := proposer.Remote{Key: controller, Controllers: func() []proposer.Controller {
		return []proposer.Controller{{Node: controller.ID(), Addresses: []string{fmt.Sprintf("127.0.0.1:%d", ports[0])}}}
	}}
	current := func() *trust.Log {
		v, err := view.Open(mesh, kiosk.View())
		must(err)
		return v.Now().Log
	}
	for _, gateway := range []identity.NodeKey{key, controller} {
		phone, command := dueClient(t, current(), gateway, ed25519.NewKeyFromSeed(kept.Seed))
		_, err := remote.Propose(ctx, command)
		must(err)
		until(t, timeout, "the client's record is renewed", func() bool {
			d, _ := current().Device(phone.ID())
			return d.Client != nil && d.NotAfter.After(now.Add(80*24*time.Hour))
		})
	}
}

// dueClient makes a machine a gateway, with a client whose record ends in 20 days.
func dueClient(t *testing.T, log *trust.Log, gateway identity.NodeKey, admin ed25519.PrivateKey) (identity.NodeKey, *warrenv1.MembersChanged) {
	wireGuard, now := [32]byte(gateway.Public()), time.Now()
	phone := clients.NodeKey(gateway, wireGuard)
	id, at := phone.ID(), gateway.ID()
	ipv4, _ := log.FreeIPv4(id)
	entry, _ := trust.SignEntry(log.Draft(now, &warrenv1.DeviceRecord{
		Key: phone.Public(), Name: "phone-" + id.Short(), Roles: []string{"device"}, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: ipv4.AsSlice(), NotBefore: now.Unix(), NotAfter: now.Add(20 * 24 * time.Hour).Unix(),
	}), admin)
	log, err := log.Append(entry)
	if err != nil {
		t.Fatal(err)
	}
	change, err := trust.SignChange(log.DraftChange(now,
		&warrenv1.MemberChange{Node: at[:], Gateway: new(true)},
		&warrenv1.MemberChange{Node: id[:], Client: &warrenv1.ClientRecord{Gateway: at[:], Wireguard: wireGuard[:]}},
	), admin)
	if err != nil {
		t.Fatal(err)
	}
	return phone, &warrenv1.MembersChanged{Entries: []*warrenv1.Statement{entry}, Changes: []*warrenv1.Statement{change}}
}
