package api

import (
	"context"
	"crypto/sha256"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
	"warren/node/records"
)

// TestNameThatCannotBe: the page says it in its own language, by the code.
func TestNameThatCannotBe(t *testing.T) {
	t.Parallel()
	w, s, _ := editing(t)
	kiosk, name := w.Device("kiosk-1", "kiosk").ID.String(), "Kiosk Eins"
	for want, edit := range map[fault.Code]*warrenv1.RecordEdit{
		fault.BadName: {Devices: []string{kiosk}, Name: &name},
		fault.BadTag:  {Devices: []string{kiosk}, AddTags: []string{"Vorne!"}},
	} {
		_, err := s.Preview(t.Context(), &warrenv1.PreviewRecordsRequest{Edit: edit})
		if f := fault.Of(err); f.Kind != fault.Invalid || f.Said.Code != want || !strings.Contains(f.Message, "use 1 to 63 of a-z, 0-9 and -") {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestManyRecordsAtOnce(t *testing.T) {
	t.Parallel()
	w, s, o := editing(t)
	edit := &warrenv1.RecordEdit{AddTags: []string{"prod"}}
	const many = 300 // more than one statement takes
	for n := range many {
		name := "cam-" + strings.Repeat("x", n/60) + string(rune('a'+n%26)) + string(rune('a'+n/26%26))
		edit.Devices = append(edit.Devices, w.Device(name, name).ID.String())
	}
	edit.Devices = append(edit.Devices, edit.GetDevices()[0])
	p, err := s.Preview(t.Context(), &warrenv1.PreviewRecordsRequest{Edit: edit})
	if err != nil || len(p.GetEffect().GetRecords()) != many || w.Log().Changed() != 0 {
		t.Fatalf("%d records, %d changes, %v", len(p.GetEffect().GetRecords()), w.Log().Changed(), err)
	}
	o.Refuse = []error{state.ErrStale} // somebody signs at the same moment
	if _, err := s.Change(caller.As(t.Context(), 4711), &warrenv1.ChangeRecordsRequest{Edit: edit, Shown: p.GetShown()}); err != nil {
		t.Fatal(err)
	}
	n := 0
	for d := range w.Log().Devices() {
		n += len(d.Tags)
	}
	if n != many || w.Log().Changed() != 2 {
		t.Errorf("%d machines bear the tag, by %d changes", n, w.Log().Changed())
	}
	if _, err := s.Change(caller.As(t.Context(), 4712), &warrenv1.ChangeRecordsRequest{Edit: edit}); fault.KindOf(err) != fault.Denied {
		t.Errorf("another user of this machine: %v", err)
	}
}

// Controllers were recovered from before the last two changes.
func TestControllersLackChanges(t *testing.T) {
	t.Parallel()
	w, s, o := editing(t)
	w.Device("cam", "cam")
	for i, tag := range []string{"a", "b", "c"} {
		o.Lacks = []int{0, 0, 2}[i]
		if _, err := s.Change(caller.As(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: &warrenv1.RecordEdit{Devices: []string{"cam"}, AddTags: []string{tag}}}); err != nil {
			t.Fatalf("%s: %v", tag, err)
		}
	}
	if d, _ := w.Log().DeviceByName("cam"); strings.Join(d.Tags, "") != "abc" {
		t.Errorf("cam bears %q", d.Tags)
	}
}

// What is signed is what was shown.
func TestEditThatWasOvertaken(t *testing.T) {
	t.Parallel()
	w, s, _ := editing(t)
	w.Device("cam", "cam")
	edit := &warrenv1.RecordEdit{Devices: []string{"cam"}, AddTags: []string{"a"}}
	p, err := s.Preview(t.Context(), &warrenv1.PreviewRecordsRequest{Edit: edit})
	if err != nil {
		t.Fatal(err)
	}
	other := &warrenv1.RecordEdit{Devices: []string{"cam"}, AddTags: []string{"b"}}
	if _, err := s.Change(caller.As(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: other}); err != nil {
		t.Fatal(err)
	}
	_, err = s.Change(caller.As(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: edit, Shown: p.GetShown()})
	if fault.KindOf(err) != fault.Conflict || w.Log().Changed() != 1 {
		t.Errorf("%v, %d changes", err, w.Log().Changed())
	}
}

func TestAnEditSaysWhoGainsAccess(t *testing.T) {
	t.Parallel()
	w, s, _ := editing(t)
	w.Device("cam", "cam")
	w.Device("box", "box")
	w.policy([]byte(`{"grants": [{"src": ["*"], "dst": ["tag:lobby"], "verbs": ["shell"]}]}`))

	edit := &warrenv1.RecordEdit{Devices: []string{"cam", "box"}, AddTags: []string{"lobby"}}
	r, err := s.Change(caller.As(t.Context(), 0), &warrenv1.ChangeRecordsRequest{Edit: edit})
	access := r.GetEffect().GetAccess()
	if err != nil || len(access) != 1 || !strings.HasSuffix(access[0].GetText(), " may now open shells on 2 more machines") {
		t.Errorf("access %v, %v", access, err)
	}
}

// policy puts a text in force.
func (w *world) policy(text []byte) {
	w.t.Helper()
	if _, err := policy.Parse(text); err != nil {
		w.t.Fatal(err)
	}
	_, revision := w.Log().Policy()
	hash := sha256.Sum256(text)
	s := w.Sign(&warrenv1.PolicyRecord{Hash: hash[:], Revision: revision + 1})
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: []*warrenv1.Statement{s}, Policy: text})
}

func TestAWindowsMachineBecomesNeitherGatewayNorController(t *testing.T) {
	t.Parallel()
	w, s, _ := editing(t)
	desk, server := w.Device("desk-1", "desk"), w.Device("server-1", "server")
	m := w.local.Joined.Load()
	m.SharedReads = NewSharedReads(desk.ID, "windows")
	for d, refused := range map[*trust.Device]bool{&desk: true, &server: false} {
		edit := &warrenv1.RecordEdit{Devices: []string{d.ID.String()}, Site: new("paris"), Gateway: new(true)}
		_, asGateway := s.Preview(t.Context(), &warrenv1.PreviewRecordsRequest{Edit: edit})
		for _, err := range []error{asGateway, m.checkOSAllowsRole(t.Context(), *d, trust.RoleController)} {
			if refused != (err != nil && fault.Of(err).Reason == "windows") {
				t.Errorf("%s: %v", d.Name, err)
			}
		}
	}
}

// editing is a world whose changes take effect.
func editing(t *testing.T) (*world, records.Service, *hosttest.FakeLeader) {
	w := newWorld(t)
	machines := func(ctx context.Context) *records.Machines { return machinesOf(w.admit(ctx)) }
	return w, records.Service{Machines: machines}, w.WithLeader()
}
