package polling

import (
	"crypto/ed25519"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/feature/agentless/signed"
	"warren/fleet/source"
)

func ofAcme(r *warrenv1.DeviceRecord) { r.Customer = "acme" }

func (s *site) mandate(key ed25519.PrivateKey, withdrawn bool) {
	s.Add(&warrenv1.MandateRecord{Technician: key[ed25519.SeedSize:], Customer: "acme", Withdrawn: withdrawn})
}

// delegatedShop is a source as a manager of acme may sign it.
func delegatedShop(name string, pollers ...*member) *agentlessv1.Source {
	src := &agentlessv1.Source{Name: name, Kind: "http", Target: "http://jo.invalid/", EveryMs: 1000, Customer: "acme", Delegated: true}
	src.Id = document.DelegatedSourceID(src)
	for _, m := range pollers {
		src.Pollers = append(src.Pollers, m.key.ID().String())
	}
	return src
}

// unordered is what a controller would send that takes a source without checking it.
func (s *site) unordered(src *agentlessv1.Source, key ed25519.PrivateKey) *agentlessv1.Assignment {
	d := draftOf(src)
	d.Customer = "acme"
	d.Revision, d.Seen = 9, 99
	doc, _ := d.Sign(s.Log(), key)
	stored, _ := proto.Marshal(&warrenv1.StoredDocument{Document: doc})
	return &agentlessv1.Assignment{Documents: [][]byte{stored}, Ended: []*warrenv1.Statement{doc.GetHeader()}}
}

func TestEscalation9AManagerUsesTheProvidersPoller(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		rack, gw := s.gateway("rack"), s.gateway("gw", ofAcme)
		jo := s.technician("jo", false)
		s.mandate(jo, false)
		firewall := shop("firewall-acme")
		firewall.Customer = "acme"
		s.save(firewall)
		time.Sleep(2 * time.Second)
		s.hub.stop()
		for _, m := range []*member{rack, gw} {
			_ = m.gets(s.unordered(delegatedShop("firewall-acme", rack, gw), jo))
			_ = m.gets(s.unordered(delegatedShop("probe-acme", rack, gw), jo))

			draft := &agentlessv1.Request{What: &agentlessv1.Request_Draft{Draft: delegatedShop("probe-acme", m)}}
			request, _ := signed.SignRequest(draft, s.Log(), m.key.ID(), jo, time.Now())
			if _, _, err := signed.OpenRequest(request, s.Log(), time.Now()); (err == nil) != (m == gw) {
				t.Errorf("a test by %s: %v", m.name, err)
			}
		}
		rack.holds("firewall-acme http://shop.invalid/")
		gw.holds("firewall-acme http://shop.invalid/", "probe-acme http://jo.invalid/")

		// A former manager's sources go on, but no poller takes a new one.
		s.mandate(jo, true)
		_ = gw.gets(s.unordered(delegatedShop("late-acme", gw), jo))
		gw.holds("firewall-acme http://shop.invalid/", "probe-acme http://jo.invalid/")
	})
}

// An admin has given a manager's source a secret, so the manager can sign all that it is bound to but the flag.
func TestEscalation9AManagerReusesASealedSecret(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw := s.gateway("gw", ofAcme)
		src := delegatedShop("nas-acme", gw)
		src.Delegated = false
		sealed := s.sealed(src, "the admin's", gw).GetSecret().GetSealed()[gw.key.ID().String()]
		for _, src.Delegated = range []bool{false, true} {
			if _, err := source.Unseal(src, gw.key, sealed); (err != nil) != src.GetDelegated() {
				t.Errorf("delegated %t: %v", src.GetDelegated(), err)
			}
		}
	})
}
