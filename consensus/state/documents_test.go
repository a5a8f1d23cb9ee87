package state_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
)

func TestDocuments(t *testing.T) {
	m, s := statetest.New(t, "acme"), state.New()
	apply := func(body proto.Message, want error) uint64 {
		t.Helper()
		r := s.Apply(s.Revision()+1, m.Command(body, time.Minute))
		if !errors.Is(r.Err, want) {
			t.Fatalf("%T: %v, want %v", body, r.Err, want)
		}
		return r.Revision
	}
	rules := func(text, who string) proto.Message {
		return m.Document(m.Log(), document.Set{}, document.Draft{Kind: "rules", Body: []byte(text)}, m.Key(who))
	}
	founding := m.Founding()
	founding.Format = 4
	apply(founding, nil)
	apply(rules("a", "founder"), state.ErrEarly)
	apply(&warrenv1.FormatRaised{Format: 5}, nil)
	apply(&warrenv1.DocumentChanged{}, state.ErrInvalid)
	apply(rules("a", "stranger"), state.ErrDenied)
	if first, second := apply(rules("a", "founder"), nil), apply(rules("a", "founder"), nil); first != second {
		t.Error("the same document again changed the state")
	}
	apply(rules("b", "founder"), state.ErrStale)

	raw, err := s.Marshal()
	again := state.New()
	if err := errors.Join(err, again.Unmarshal(raw)); err != nil {
		t.Fatal(err)
	}
	if twice, _ := again.Marshal(); !bytes.Equal(raw, twice) || len(again.Snapshot().Documents().History("rules", "")) != 1 {
		t.Error("the snapshot does not give the same state")
	}

	log := s.Snapshot().Audit()
	whole := audit.Copy{Checkpoint: audit.Checkpoint{Size: log.Size(), Root: log.Root()}}
	for n := range log.Size() {
		whole.Records = append(whole.Records, log.Record(n))
	}
	if found := audit.Verify(whole, audit.Held{Mesh: s.Log().Mesh(), Log: s.Log(), Revision: s.Revision()}).Findings; len(found) > 0 {
		t.Errorf("audit verify: %v", found)
	}
	r, err := audit.Decode(log.Record(log.Size() - 1))
	if err != nil || r.GetAct() != warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED {
		t.Fatalf("not an act that the oldest version knows: %v, %v", r, err)
	}
	if r = audit.Shown(r); audit.Word(r.GetAct()) != "document changed" || r.GetTarget().GetName() != "rules" || r.GetActors()[0].GetName() != "owner" {
		t.Errorf("shown as %v", r)
	}
}

func TestAuditRecordsNameSettingsOnlyFromTheirFormatOn(t *testing.T) {
	for format, want := range map[uint32]int{command.SettingChangesSince - 1: 0, command.SettingChangesSince: 10} {
		m, s := statetest.New(t, "acme"), state.New()
		founding := m.Founding()
		founding.Format = format
		change := m.Document(m.Log(), document.Set{}, document.Draft{Kind: document.Thresholds, Body: []byte("a")}, m.Key("founder"))
		long := strings.Repeat("\U0001f4be", audit.MaxText)
		change.Settings = slices.Repeat([]*warrenv1.SettingChange{{Name: long, Before: long, After: long}}, 100)
		for _, body := range []proto.Message{founding, change} {
			if r := s.Apply(s.Revision()+1, m.Command(body, time.Minute)); r.Err != nil {
				t.Fatal(r.Err)
			}
		}

		log := s.Snapshot().Audit()
		r, err := audit.Decode(log.Record(log.Size() - 1))
		if err != nil || len(r.GetBefore()) != want {
			t.Errorf("format %d gives %d values, want %d: %v", format, len(r.GetBefore()), want, err)
		}
	}
}

func TestJobsWaitForTheirFormat(t *testing.T) {
	m, s := statetest.New(t, "acme"), state.New()
	apply := func(body proto.Message, want error) {
		t.Helper()
		if r := s.Apply(s.Revision()+1, m.Command(body, time.Minute)); !errors.Is(r.Err, want) {
			t.Fatalf("%T: %v, want %v", body, r.Err, want)
		}
	}
	named := func(set document.Set, kind string) proto.Message {
		return m.Document(m.Log(), set, document.Draft{Kind: kind, Name: "a"}, m.Key("founder"))
	}
	founding := m.Founding()
	jobs, _ := document.KindOf(document.Job)
	founding.Format = jobs.Since - 1
	apply(founding, nil)
	apply(named(document.Set{}, "script"), state.ErrEarly)
	apply(named(document.Set{}, document.Job), state.ErrEarly)
	apply(&warrenv1.FormatRaised{Format: jobs.Since}, nil)
	apply(named(document.Set{}, "script"), nil)
	for _, kind := range []string{document.Job, document.JobApproval, document.JobCancellation} {
		apply(named(s.Snapshot().Jobs(), kind), nil)
		log := s.Snapshot().Audit()
		r, err := audit.Decode(log.Record(log.Size() - 1))
		if err != nil || r.GetAct() != warrenv1.AuditAct_AUDIT_ACT_POLICY_REPLACED || r.GetTarget().GetName() != kind+" a" {
			t.Errorf("%s is recorded as %v, %v", kind, r, err)
		}
	}
	raw, err := s.Marshal()
	again := state.New()
	if err := errors.Join(err, again.Unmarshal(raw)); err != nil {
		t.Fatal(err)
	}
	if v := again.Snapshot(); v.Jobs().Sequence() != 3 || v.Documents().Sequence() != 1 || again.Total() != s.Total() {
		t.Errorf("restored are %d changes of jobs and %d of documents", v.Jobs().Sequence(), v.Documents().Sequence())
	}
}

func TestSourcesWaitForTheirFormat(t *testing.T) {
	m, s := statetest.New(t, "acme"), state.New()
	apply := func(body proto.Message, want error) {
		t.Helper()
		if r := s.Apply(s.Revision()+1, m.Command(body, time.Minute)); !errors.Is(r.Err, want) {
			t.Fatalf("%T: %v, want %v", body, r.Err, want)
		}
	}
	named := func(kind string) proto.Message {
		return m.Document(m.Log(), s.Snapshot().Documents(), document.Draft{Kind: kind, Name: "a"}, m.Key("founder"))
	}
	founding := m.Founding()
	founding.Format = 7
	apply(founding, nil)
	apply(named("script"), nil)
	apply(named(document.Source), state.ErrEarly)
	apply(named(document.Profile), state.ErrEarly)
	apply(&warrenv1.FormatRaised{Format: 8}, nil)
	apply(named(document.Source), nil)
	apply(named(document.Profile), nil)
	raw, err := s.Marshal()
	again := state.New()
	if err := errors.Join(err, again.Unmarshal(raw)); err != nil {
		t.Fatal(err)
	}
	if got := again.Snapshot().Documents().Sequence(); got != 3 {
		t.Errorf("restored are %d changes of documents", got)
	}
}
