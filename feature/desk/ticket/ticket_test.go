package ticket

import (
	"bytes"
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	"warren/internal/testing/faulttest"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

type event = deskv1.TicketEvent

// history signs events of one ticket, each taken a millisecond after the one before.
func history(t testing.TB, events ...*event) (out []Record) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for i, e := range events {
		e.Time = int64(i)
		e.Title = "title"
		e.Text = "text"
		e.Ticket = events[0].GetTicket()
		signed, err := Sign(e, identity.MeshID{}, key)
		if err != nil {
			t.Fatal(err)
		}
		r, err := Decode(&deskv1.TicketRecord{Event: signed, Received: int64(100 + i)})
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, r)
	}
	return out
}

func TestStateFollowsFromTheEventsInAnyOrder(t *testing.T) {
	asked := func() *event { return &event{Kind: Requested} }
	fired := func() *event { return &event{Kind: Alerted, Alert: "a"} }
	ended := func() *event { return &event{Kind: Resolved, Alert: "a"} }
	for name, c := range map[string]struct {
		events          []*event
		state, assignee string
		since           int64
	}{
		"a note is no answer":              {[]*event{asked(), {Kind: Note}}, StateOpen, "", 100},
		"answered":                         {[]*event{asked(), {Kind: Answer, Heard: 1}}, StateAnswered, "", 0},
		"a second call keeps the deadline": {[]*event{asked(), {Kind: Reply}}, StateOpen, "", 100},
		"a reply reopens":                  {[]*event{asked(), {Kind: Closed, Heard: 1}, {Kind: Reply}}, StateOpen, "", 102},
		"closed without seeing a reply":    {[]*event{asked(), {Kind: Reply}, {Kind: Closed, Heard: 1}}, StateOpen, "", 101},
		"another user's reply":             {[]*event{asked(), {Kind: Closed, Heard: 1}, {Kind: Reply, Account: 7}}, StateClosed, "", 0},
		"assigned twice":                   {[]*event{asked(), {Kind: Assigned, Assignee: "bo"}, {Kind: Assigned, Assignee: "al"}}, StateOpen, "al", 100},
		"an alert ends by itself":          {[]*event{fired(), ended()}, StateClosed, "", 0},
		"an alert fires again":             {[]*event{fired(), ended(), fired()}, StateOpen, "", 102},
		"an alert that somebody works on":  {[]*event{fired(), {Kind: Note}, ended()}, StateOpen, "", 100},
		"an alert after its ticket closed": {[]*event{fired(), {Kind: Closed, Heard: 1}, fired(), ended()}, StateClosed, "", 0},
	} {
		records := history(t, c.events...)
		random := faulttest.Rand(t)
		for range 10 {
			if got := Fold(Ordered(records)); got.GetState() != c.state || got.GetAssignee() != c.assignee || got.GetSince() != c.since {
				t.Errorf("%s: %v", name, got)
			}
			random.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })
		}
	}
}

func TestOnlyThoseWhoMayHaveWrittenAnEventVerify(t *testing.T) {
	w := hosttest.New(t)
	kiosk, other := w.Device("kiosk", "kiosk").ID.String(), w.Device("till", "till").ID.String()
	machine := w.Node("kiosk").Signer()
	hub := w.Host.Machine.Key.Signer()
	admin := w.Log().Technicians()[0].Name
	const id = "T-0000000000"
	for name, c := range map[string]struct {
		event *event
		key   ed25519.PrivateKey
		valid bool
	}{
		"a request":                   {&event{Kind: Requested, Machine: kiosk}, machine, true},
		"an answer":                   {&event{Kind: Answer, Author: admin}, w.Owner, true},
		"an alert":                    {&event{Kind: Alerted, Alert: "a"}, hub, true},
		"a request for another":       {&event{Kind: Requested, Machine: other}, machine, false},
		"a request with an alert":     {&event{Kind: Requested, Machine: kiosk, Alert: "a"}, machine, false},
		"a stranger's request":        {&event{Kind: Requested, Machine: w.Node("x").ID().String()}, w.Node("x").Signer(), false},
		"a controller's answer":       {&event{Kind: Answer, Author: admin}, hub, false},
		"an answer in another's name": {&event{Kind: Answer, Author: "other"}, w.Owner, false},
		"a machine's alert":           {&event{Kind: Alerted, Alert: "a"}, machine, false},
		"a session":                   {&event{Kind: "session", Author: admin}, w.Owner, false},
	} {
		c.event.Ticket = id
		c.event.Title = "title"
		c.event.Text = "text"
		signed, err := Sign(c.event, w.Log().Mesh(), c.key)
		if err != nil {
			t.Fatal(name, err)
		}
		if _, err := Verify(&deskv1.TicketRecord{Event: signed}, w.Log()); (err == nil) != c.valid {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, edit := range map[string]func(*event){
		"a chosen id":  func(e *event) { e.Ticket = id },
		"another mesh": func(e *event) { e.Mesh = []byte("other") },
		"an escape":    func(e *event) { e.Text = "\x1b[2J" },
		"a header":     func(e *event) { e.Mail = "a@b.example\r\nBcc: c@d.example" },
	} {
		e := &event{Kind: Requested, Machine: kiosk, Title: "title"}
		if _, err := Sign(e, w.Log().Mesh(), machine); err != nil {
			t.Fatal(err)
		}
		edit(e)
		signed, _ := identity.Sign(identity.TypeTicketEvent, e, machine)
		if _, err := Verify(&deskv1.TicketRecord{Event: signed}, w.Log()); err == nil {
			t.Errorf("%s is taken", name)
		}
	}
}

func TestTextsAreCleanedAndBounded(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	e := &event{Kind: Requested, Title: " a\r\nb\u202e ", Text: "<b>\x1b[31m\r\n\tGrüße"}
	if _, err := Sign(e, identity.MeshID{}, key); err != nil || e.GetTitle() != "a b" || e.GetText() != "<b>[31m\n Grüße" {
		t.Errorf("%v, %v", e, err)
	}
	for _, e := range []*event{{}, {Title: strings.Repeat("x", MaxTitle+1)}, {Title: "x", Text: strings.Repeat("x", MaxText+1)}, {Title: "x", Mail: "Ann <a@b.example>"}} {
		e.Kind = Requested
		if _, err := Sign(e, identity.MeshID{}, key); fault.KindOf(err) != fault.Invalid {
			t.Errorf("%.60v: %v", e, err)
		}
	}
}

func TestDamageCostsOneEventAndIsMended(t *testing.T) {
	records := history(t, &event{Kind: Requested}, &event{Kind: Note}, &event{Kind: Answer, Heard: 1})
	id, whole := records[0].Body.GetTicket(), encodeRecords(records)
	flipped := bytes.Clone(whole)
	flipped[len(encodeRecords(records[:1]))+40] ^= 1
	for name, content := range map[string][]byte{"a flipped bit": flipped, "a torn end": whole[:len(whole)-9]} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, id), content, 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := OpenStore(dir)
		if err != nil {
			t.Fatal(err)
		}
		left, _ := s.Records(id)
		if before := s.Summary(id).Digest; len(left) != 2 || !s.Summary(id).Damaged || s.Add(records...) != nil || s.Summary(id).Digest == before {
			t.Errorf("%s: %d events are left, %+v", name, len(left), s.Summary(id))
		}
		again, _ := OpenStore(dir)
		if got := again.Summary(id); got.Damaged || got.GetState() != StateAnswered || got.Digest != s.Summary(id).Digest {
			t.Errorf("%s: after a restart %+v", name, got)
		}
	}
}

func TestTheEarlierTimeOfAnEventCounts(t *testing.T) {
	early := history(t, &event{Kind: Requested})[0]
	late := early
	late.TicketRecord = &deskv1.TicketRecord{Event: early.GetEvent(), Received: 900}
	for _, order := range [][]Record{{early, late}, {late, early}} {
		dir := t.TempDir()
		s, _ := OpenStore(dir)
		for _, r := range order {
			if err := s.Add(r); err != nil {
				t.Fatal(err)
			}
		}
		s, _ = OpenStore(dir)
		if got := s.Summary(early.Body.GetTicket()); got.GetSince() != 100 || got.GetCalls() != 1 {
			t.Errorf("%v", got)
		}
	}
}

func FuzzRecord(f *testing.F) {
	log, records := hosttest.New(f).Log(), history(f, &event{Kind: Requested}, &event{Kind: Closed, Heard: 9})
	id := records[0].Body.GetTicket()
	raw, _ := proto.Marshal(records[0].TicketRecord)
	f.Add(raw)
	f.Add(encodeRecords(records))
	f.Fuzz(func(t *testing.T, content []byte) {
		lines, _ := decodeRecords(content, id)
		if m := (&deskv1.TicketRecord{}); proto.Unmarshal(content, m) == nil {
			if _, err := Verify(m, log); err == nil {
				t.Error("an event of no member verifies")
			}
			if r, err := Decode(m); err == nil {
				lines = append(lines, r)
			}
		}
		FoldWithTimeline(Ordered(lines))
	})
}

func TestAnEventAfterAClockWasAheadKeepsItsPlaceAndItsTime(t *testing.T) {
	store, err := OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	times := []time.Time{now, now.AddDate(5, 0, 0), now.Add(time.Hour), now.Add(2 * time.Hour)}
	records := history(t, &event{Kind: Requested}, &event{Kind: Answer, Heard: 1}, &event{Kind: Closed, Heard: 1}, &event{Kind: Reply})
	for i, r := range records {
		store.StampReceived(r, times[i])
		if err := store.Add(r); err != nil {
			t.Fatal(err)
		}
	}

	stored, err := store.Records(records[0].Body.GetTicket())
	shown := FoldWithTimeline(Ordered(stored))
	if err != nil || shown.GetUpdated() != times[3].UnixMilli() || shown.GetSince() != times[3].UnixMilli() {
		t.Fatal(shown, err)
	}
	for i, e := range shown.GetTimeline() {
		if e.GetTime() != times[i].UnixMilli() {
			t.Errorf("event %d is %v", i, e)
		}
	}
}
