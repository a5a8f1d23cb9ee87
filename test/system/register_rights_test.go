//go:build linux

package system

import (
	"crypto/ed25519"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/rows"
	"warren/feature/register/book"
	"warren/internal/testing/waittest"
	"warren/node/fault"
	"warren/node/host"
)

// keeps reports whether a text is in what the machine has of the register on its disk.
func (o *daemon) keeps(text string) (found bool) {
	_ = filepath.WalkDir(filepath.Join(o.dir, "register"), func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path) // a folder, or a file that has just gone, has no text
		found = found || strings.Contains(string(data), text)
		return nil
	})
	return found
}

// proposeVendor signs a row as the machine's technician, and hands it to the controllers without
// asking their own node.
func proposeVendor(t *testing.T, h host.Host, customer, name string) error {
	t.Helper()
	kept, err := h.Machine.Files.Technician()
	if err != nil {
		t.Fatal(err)
	}
	row := rows.DraftRow{ID: rows.NewID(), Revision: 1, Text: string(book.Fields("").With(map[string]string{"name": name}))}
	draft := rows.Draft{Table: book.Vendors, Customer: customer, Cause: "edit", Change: rows.NewID(), Rows: []rows.DraftRow{row}}
	batch, err := draft.Sign(h.Machine.Mesh, ed25519.NewKeyFromSeed(kept.Seed))
	if err != nil {
		t.Fatal(err)
	}
	until(t, timeout, "a controller answers", func() bool {
		_, err = h.Records.Proposer.Propose(t.Context(), &warrenv1.RowsChanged{Batches: []*warrenv1.SignedRows{batch}})
		return err == nil || fault.KindOf(err) != fault.Unavailable
	})
	return err
}

func TestThePolicySaysWhoReadsAndWritesTheRegister(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	until(t, timeout, "the first customer is added", func() bool { return hq.run("customers", "add", "acme", "--yes").Code == 0 })
	hq.must("customers", "add", "bolt", "--yes")
	bob := m.join(hq, "bob", "--role", "technician")
	m.join(hq, "bolt-pc", "--customer", "bolt")
	for _, code := range []string{"acme", "bolt", "-"} {
		hq.must("register", "set", "vendors", "name=Vendor of "+code, "--customer", code)
	}
	grants := func(list string) {
		hq.apply(`{"customers": {"acme": {}, "bolt": {}}, "grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]}, ` + list + `]}`)
		agree(t, hq, bob)
	}
	const writesAcme = `{"src": ["bob"], "dst": ["customer:acme"], "register": "write"}`

	agree(t, hq, bob)
	bob.refused(3, "does not let bob read the register", "register", "list", "vendors")
	grants(writesAcme + `, {"src": ["bob"], "dst": ["customer:bolt"], "register": "read"}`)
	bob.prints("Vendor of bolt", "register", "list", "vendors")
	bob.prints("bolt-pc", "register", "list", "components")
	bob.must("register", "set", "vendors", "Vendor of acme", "phone=1")
	bob.refused(3, "write the register of bolt", "register", "set", "vendors", "Vendor of bolt", "phone=1")
	if !bob.keeps("Vendor of bolt") || !bob.keeps("bolt-pc") || bob.keeps("Vendor of -") {
		t.Error("bob's copy is not that of acme and bolt")
	}

	bob.inside(func(h host.Host) {
		if err := proposeVendor(t, h, "acme", "Allowed"); err != nil {
			t.Errorf("a row that bob may write: %v", err)
		}
		for _, customer := range []string{"bolt", ""} {
			if err := proposeVendor(t, h, customer, "Smuggled"); err == nil || fault.KindOf(err) != fault.Denied {
				t.Errorf("a row of %q past bob's own node: %v", customer, err)
			}
		}
	})
	if all := hq.must("register", "list", "vendors"); !strings.Contains(all, "Allowed") || strings.Contains(all, "Smuggled") {
		t.Errorf("the vendors are %s", all)
	}

	// Nobody has to open the register for the copy to follow the policy.
	grants(writesAcme)
	until(t, timeout, "bolt has left bob's disk", func() bool { return !bob.keeps("bolt") && bob.keeps("Vendor of acme") })
	bob.refused(4, "Vendor of bolt", "register", "show", "vendors", "Vendor of bolt")

	// The audit log tells each customer's changes apart, and has none of their text.
	for code, other := range map[string]string{"acme": "bolt", "bolt": "acme"} {
		if log := hq.must("--json", "audit", "--customer", code); !strings.Contains(log, "vendors") || strings.Contains(log, other) || strings.Contains(log, "Vendor of") {
			t.Errorf("the audit log of %s is %s", code, log)
		}
	}

	folder := t.TempDir()
	hq.must("customers", "offboard", "acme", "--out", folder, "--yes")
	if data, err := os.ReadFile(filepath.Join(folder, "register-vendors.csv")); !strings.Contains(string(data), "Vendor of acme") || strings.Contains(string(data), "bolt") {
		t.Errorf("the export has %s: %v", data, err)
	}
	until(t, timeout, "acme has left every disk", func() bool { return !bob.keeps("Vendor") && !hq.keeps("Vendor of acme") })
	if all := hq.must("register", "list", "vendors") + hq.must("register", "history", "vendors"); strings.Contains(all, "Vendor of acme") || !strings.Contains(all, "Vendor of bolt") {
		t.Errorf("after the offboarding of acme: %s", all)
	}
}
