package document_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
)

func (w *world) mandate(who, customer string, withdrawn bool) {
	key, _ := w.Key(who).Public().(ed25519.PublicKey)
	w.grow(w.Append(w.log, &warrenv1.MandateRecord{Technician: key, Customer: customer, Tags: []string{"printer"}, Withdrawn: withdrawn}))
}

func acmeSource(name string, edit func(*agentlessv1.Source)) document.Draft {
	s := &agentlessv1.Source{Name: name, Customer: "acme", Tags: []string{"printer"}, Delegated: true}
	if edit != nil {
		edit(s)
	}
	if s.GetId() == "" {
		s.Id = document.DelegatedSourceID(s)
	}
	body, _ := proto.Marshal(s)
	return document.Draft{Kind: document.Source, Name: name, Customer: "acme", Body: body}
}

// Open is what every reader calls, so a controller cannot help with these.
func TestEscalation9AManagerSignsOtherDocuments(t *testing.T) {
	w := newWorld(t)
	w.mandate("ann", "acme", false)
	misnamed, expiring := acmeSource("nas-acme", nil), acmeSource("nas-acme", nil)
	misnamed.Name = "nas-globex"
	expiring.Expires = time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)
	for what, d := range map[string]document.Draft{
		"a job's approval":              {Kind: document.JobApproval, Name: "acme", Customer: "acme"},
		"the customer's profile":        {Kind: document.Customer, Name: "acme", Customer: "acme"},
		"the mesh's thresholds":         {Kind: document.Thresholds, Customer: "acme"},
		"another customer's thresholds": {Kind: document.CustomerThresholds, Name: "globex", Customer: "globex"},
		"those under a false label":     {Kind: document.CustomerThresholds, Name: "globex", Customer: "acme"},
		"another customer's receivers":  {Kind: document.CustomerReceivers, Name: "globex", Customer: "acme"},
		"the deletion of a source":      {Kind: document.Source, Name: "nas", Customer: "acme", Deleted: true},
		"a source without the suffix":   acmeSource("nas", nil),
		"a source of another customer":  acmeSource("nas-acme", func(s *agentlessv1.Source) { s.Customer = "globex" }),
		"a source for any poller":       acmeSource("nas-acme", func(s *agentlessv1.Source) { s.Delegated = false }),
		"the ID of another source":      acmeSource("nas-acme", func(s *agentlessv1.Source) { s.Id = "0123456789abcdef" }),
		"a source under another name":   misnamed,
		"a source that expires":         expiring,
		"an unlisted tag":               acmeSource("nas-acme", func(s *agentlessv1.Source) { s.Tags = []string{"server"} }),
		"an unlisted site":              acmeSource("nas-acme", func(s *agentlessv1.Source) { s.Site = "Rack" }),
	} {
		if _, err := document.Open(&warrenv1.StoredDocument{Document: w.sign("ann", d)}, w.log); !errors.Is(err, document.ErrDenied) {
			t.Errorf("%s: %v", what, err)
		}
	}
	w.want(w.put("founder", document.Draft{Kind: document.Source, Name: "firewall-acme"}), nil)
	w.want(w.put("ann", acmeSource("firewall-acme", nil)), document.ErrDenied)
	w.want(w.put("ann", document.Draft{Kind: document.Source, Name: "firewall-acme", Customer: "acme", Deleted: true}), document.ErrDenied)
	unlabelled := acmeSource("ups-acme", nil)
	unlabelled.Customer = ""
	w.want(w.put("founder", unlabelled), nil)
	w.want(w.put("ann", acmeSource("ups-acme", nil)), document.ErrDenied)
}

func TestAManagersDocumentsOutlastTheMandate(t *testing.T) {
	w := newWorld(t)
	w.mandate("ann", "acme", false)
	w.mandate("bob", "acme", false)
	drafts := []document.Draft{acmeSource("nas-acme", nil), {Kind: document.CustomerReceivers, Name: "acme", Customer: "acme"}}
	for _, d := range drafts {
		w.want(w.put("ann", d), nil)
	}
	w.mandate("ann", "acme", true)
	w.reopen()
	w.want(w.put("ann", acmeSource("new-acme", nil)), document.ErrDenied)
	for _, d := range drafts {
		w.want(w.put("ann", d), document.ErrDenied)
		w.want(w.put("bob", d), nil)
	}
}

func TestAManagerLeavesRoomForOtherCustomers(t *testing.T) {
	w := newWorld(t)
	w.mandate("ann", "acme", false)
	large := func(s *agentlessv1.Source) { s.Target = strings.Repeat("x", 31<<10) }
	var err error
	for n := 0; err == nil && n < 40; n++ {
		err = w.put("ann", acmeSource(fmt.Sprintf("nas-%d-acme", n), large))
	}
	w.want(err, document.ErrFull)
	w.want(w.put("founder", acmeSource("more-acme", large)), nil)
}
