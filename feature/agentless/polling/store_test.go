package polling

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/mesh/identity"
)

func assignment(versions ...*document.Version) *agentlessv1.Assignment {
	a := &agentlessv1.Assignment{}
	for _, v := range versions {
		stored, _ := proto.Marshal(v.Public())
		a.Documents = append(a.Documents, stored)
	}
	return a
}

// gets has a member take what a fake controller sends.
func (m *member) gets(a *agentlessv1.Assignment) error {
	err := m.store.applyAssignment(identity.NodeID{9}, a, m.site.Log(), time.Now())
	m.wakeLoop()
	time.Sleep(time.Second)
	return err
}

// technician adds one, and gives the key.
func (s *site) technician(name string, admin bool) ed25519.PrivateKey {
	desk := s.MemberAt(name, "technician", "")
	key := ed25519.NewKeyFromSeed(rendezvousHash(name, desk.ID))
	s.Add(&warrenv1.TechnicianRecord{Key: key.Public().(ed25519.PublicKey), Name: name, Admin: admin, Node: desk.ID[:], NotBefore: time.Now().Unix()})
	return key
}

func TestAControllerCannotForgeOrReplayASource(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw, src := s.gateway("gw"), shop("shop")
		first := s.save(src)
		src.Target = "http://second.invalid/"
		s.save(src)
		gone := s.save(shop("gone"))
		time.Sleep(2 * time.Second)
		s.remove("gone")
		time.Sleep(2 * time.Second)
		s.hub.stop()
		gw.stop()
		gw.start()

		src.Target = "http://third.invalid/"
		altered := assignment(s.save(src))
		altered.Documents[0] = bytes.Replace(altered.Documents[0], []byte("third"), []byte("wrong"), 1)
		if gw.gets(altered) == nil {
			t.Error("an altered source was not refused")
		}
		for name, key := range map[string]ed25519.PrivateKey{"a controller": s.hub.key.Signer(), "a technician": s.technician("ben", false)} {
			d := draftOf(src)
			d.Revision, d.Seen = 9, 99
			doc, _ := d.Sign(s.Log(), key)
			stored, _ := proto.Marshal(&warrenv1.StoredDocument{Document: doc})
			if gw.gets(&agentlessv1.Assignment{Documents: [][]byte{stored}, Ended: []*warrenv1.Statement{doc.GetHeader()}}) == nil {
				t.Errorf("a source that %s has signed was not refused", name)
			}
		}
		elsewhere := shop("elsewhere")
		elsewhere.Site = "Lyon"
		replayed := assignment(first, gone, s.save(elsewhere))
		replayed.Ended = []*warrenv1.Statement{first.Public().GetDocument().GetHeader()}
		_ = gw.gets(replayed)
		gw.holds("shop http://second.invalid/")
	})
}

func TestASourceThatWasDeletedBeforeItCameDoesNotStay(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		s.hub.stop()
		gw, deleted := s.gateway("gw"), s.save(shop("deleted"))
		s.remove("deleted")
		s.hub.start()
		s.save(shop("shop"))
		time.Sleep(2 * time.Second)
		_ = gw.gets(assignment(deleted))
		time.Sleep(2 * relistInterval)
		gw.holds("shop http://shop.invalid/")
	})
}

func TestAPrivateMachineNeverPolls(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		laptop := s.gateway("laptop", func(r *warrenv1.DeviceRecord) {
			r.Roles = []string{"device"}
			r.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD
			r.Owner = "ben"
		})
		src := shop("shop")
		src.Pollers = []string{laptop.key.ID().String()}
		_ = laptop.gets(assignment(s.save(src)))
		laptop.holds()
		if why := s.hub.nudgeMember(t.Context(), laptop.key.ID()); why != "laptop cannot poll: it is a private machine" {
			t.Errorf("to a nudge it says %q", why)
		}
	})
}

func TestARevokedAdminsSourcesStayButDoNotChange(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw := s.gateway("gw")
		src := shop("shop")
		anna := s.technician("anna", true)
		s.sign(draftOf(src), anna)
		time.Sleep(2 * time.Second)
		gw.stop()
		src.Target = "http://second.invalid/"
		s.sign(draftOf(src), anna)
		s.sign(draftOf(shop("new")), anna)
		s.Revoke(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, anna.Public().(ed25519.PublicKey))
		gw.start()
		time.Sleep(2 * time.Second)
		gw.holds("shop http://shop.invalid/")

		s.remove("shop")
		gw.saysUnknown("last saved by anna, who is no longer an admin; try: warren sources set new")
		s.save(shop("new"))
		time.Sleep(2 * time.Second)
		gw.holds("new http://shop.invalid/")
	})
}

func TestADeletionThatWasForgottenCountsOnlyIfAllControllersSaySo(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw := s.gateway("gw", func(r *warrenv1.DeviceRecord) { r.NotAfter += 86400 })
		s.save(shop("shop"))
		time.Sleep(2 * time.Second)
		gw.stop()
		s.hub.stop()
		s.remove("shop")
		time.Sleep(document.Linger + time.Minute)
		s.save(shop("later"))
		gw.start()
		done := gw.store.trackController(identity.NodeID{9})
		s.hub.start()
		time.Sleep(5 * time.Second)
		gw.holds("later http://shop.invalid/", "shop http://shop.invalid/")
		done()
		_ = gw.gets(nil)
		gw.holds("later http://shop.invalid/")
	})
}

func TestAPollerIsSentOnlyWhatIsNewAndItsOwn(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		s.hub.stop()
		gw, held := s.MemberAt("gw", "gateway", "Paris"), map[string]uint64{}
		next := func() (all *agentlessv1.Assignment, messages int) {
			all = &agentlessv1.Assignment{}
			_ = s.hub.dispatcher.currentAssignments().sendChanges(gw.ID, held, false, func(a *agentlessv1.Assignment) error {
				proto.Merge(all, a)
				messages++
				return nil
			})
			return all, messages
		}
		for i := range 100 {
			src := shop(fmt.Sprint("shop-", i))
			src.Options = map[string]string{"body": string(bytes.Repeat([]byte("x"), 4000))}
			s.save(src)
		}
		if a, messages := next(); len(a.GetDocuments()) != 100 || messages != 2 {
			t.Errorf("at first it got %d documents in %d messages", len(a.GetDocuments()), messages)
		}
		added := assignment(s.save(shop("added")))
		added.Complete = true
		if a, _ := next(); !proto.Equal(a, added) {
			t.Errorf("for one new source it got %d documents", len(a.GetDocuments()))
		}

		// Saying that it holds a source of another site gets a member no body.
		secret := shop("secret")
		secret.Site = "Lyon"
		s.save(secret)
		if _, messages := next(); messages != 0 {
			t.Error("it was told of a source of another site")
		}
		held["source/secret"], held["receivers/"] = 1, 0
		if a, _ := next(); len(a.GetDocuments()) > 0 || len(a.GetEnded()) != 1 {
			t.Errorf("it got %v", a)
		}
	})
}

func TestSourcesArePolledWhileTheDiskFails(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw := s.gateway("gw")
		inTheWay := gw.files.Dir().Fleet()
		if err := os.WriteFile(inTheWay, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		s.save(shop("shop"))
		time.Sleep(2 * time.Second)
		s.polledBy("shop", gw)
		if len(gw.problems()) != 1 {
			t.Error("it does not say that it cannot save")
		}
		if err := os.Remove(inTheWay); err != nil {
			t.Fatal(err)
		}
		time.Sleep(saveRetryPause + time.Second)
		again := newStore(gw.store.dir, gw.key, gw.log)
		again.loadFromDisk(s.Log())
		if held, _ := again.activeDocuments(); len(gw.problems()) > 0 || held["source/shop"] == nil {
			t.Errorf("it has saved %q, and has the problems %v", slices.Collect(maps.Keys(held)), gw.problems())
		}
	})
}
