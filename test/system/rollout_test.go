//go:build linux

package system

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/internal/testing/waittest"
	"warren/node/enrol"
	"warren/node/platform"
	"warren/node/statedir"
)

// claimMany has so many machines use a link, as warren join does. None of them runs a node.
func claimMany(t *testing.T, text string, machines int) {
	t.Helper()
	link, err := enrol.ParseLink(text)
	if err != nil {
		t.Fatal(err)
	}
	var all errgroup.Group
	all.SetLimit(8)
	for n := range machines {
		files := statedir.At(platform.Dir(t.TempDir()))
		all.Go(func() error {
			application, err := enrol.Greet(t.Context(), files, nil, link)
			if err != nil {
				return err
			}
			defer application.Close()
			_, err = application.Claim(t.Context(), fmt.Sprint("pc-", n), map[string]string{"os": "linux"}, 0, time.Now())
			return err
		})
	}
	if err := all.Wait(); err != nil {
		t.Fatal(err)
	}
}

type madeInvite struct{ ID, Link string }

// The bar for the logged time is 30 s.
func TestAManagerApproves500MachinesAtOnce(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	until(t, timeout, "the customer is added", func() bool { return hq.run("customers", "add", "acme", "--yes").Code == 0 })
	jo := m.join(hq, "jo", "--role", "technician")
	hq.must("technicians", "grant", "jo", "--on", "customer:acme", "--manage", "--yes")
	agree(t, hq, jo, m.join(hq, "poller", "--customer", "acme"))
	jo.must("sources", "add", "tcp", "pc-7-acme", "127.0.0.1:1", "--poller", "poller")
	claimMany(t, read[madeInvite](jo, "invite", "--customer", "acme", "--uses", "500").Link, 500)

	passphrase := m.file("passphrase", "a long passphrase")
	jo.must("technicians", "passphrase", "--secret-file", passphrase)
	jo.must("lock")
	jo.refused(3, "locked", "approve", "--all", "--yes")
	jo.must("unlock", "--secret-file", passphrase)
	began := time.Now()
	approved := read[struct{ Approved []struct{ Name string } }](jo, "approve", "--all", "--yes").Approved
	t.Logf("%d machines were approved in %s", len(approved), time.Since(began))
	if members := len(read[[]any](hq, "devices")); len(approved) != 500 || members != 504 {
		t.Errorf("%d were approved, and the mesh has %d members and sources", len(approved), members)
	}
	for _, machine := range approved {
		if machine.Name == "pc-7-acme" {
			t.Error("a machine was given the name of a source")
		}
	}

	// A mandate ends with its customer.
	hq.must("customers", "offboard", "acme", "--out", m.dir+"/export", "--yes")
	for _, technician := range read[[]struct{ Manages []any }](hq, "technicians") {
		if len(technician.Manages) > 0 {
			t.Errorf("somebody still manages %v", technician.Manages)
		}
	}
}

func TestALeakedLinkIsUsed1000Times(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	web := m.join(hq, "web")
	leaked := read[madeInvite](hq, "invite", "--no-approval", "--expires", "90d", "--uses", "1000")
	claimMany(t, leaked.Link, 1000)
	m.at("more").refused(3, "already been used", "join", leaked.Link, "--name", "more", "--yes", "--no-wait")
	if waiting := len(read[[]any](hq, "pending")); waiting != 1000 {
		t.Errorf("%d machines are listed as unconfirmed", waiting)
	}
	hq.prints("hello", "run", "web", "--", "echo", "hello")
	hq.must("approve", "pc-7", "--yes")

	hq.must("invites", "revoke", leaked.ID, "--machines", "--keep-confirmed", "--yes")
	m.join(hq, "next")
	until(t, timeout, "web knows only the four others", func() bool {
		type device struct{ Revoked bool }
		return len(slices.DeleteFunc(read[[]device](web, "devices"), func(d device) bool { return d.Revoked })) == 4
	})
	hq.must("audit", "verify")
}
