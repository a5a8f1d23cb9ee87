package desk

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/fleet"
	"warren/fleet/job"
	"warren/node/fault"
	"warren/session/recording"
)

// work finds in the audit log the sessions and jobs whose reason names a ticket, on the machines
// that the reader may read. Each is one event, on however many machines and however often a job
// has run. The reason itself is left out, since it may name another customer.
func work(log audit.Log, id string, r reader) (out []*deskv1.TicketEvent) {
	upper := []byte(id)
	lower := []byte(strings.ToLower(id))
	machines := map[string][]string{} // by event
	for _, raw := range log.From(0) {
		if !bytes.Contains(raw, upper) && !bytes.Contains(raw, lower) {
			continue
		}
		var note warrenv1.Note
		record, err := audit.Decode(raw)
		if err != nil || record.GetAct() != warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED || proto.Unmarshal(record.GetNote().GetPayload(), &note) != nil ||
			!strings.Contains(strings.ToUpper(record.GetReason()), id) || !r.seesWork(record, &note) {
			continue
		}
		e := &deskv1.TicketEvent{Ticket: id, Kind: "session", Id: hex.EncodeToString(note.GetSession()), Time: record.GetTime(), Text: note.GetVerb()}
		_, e.Recorded = recording.ParseMark(note.GetCause())
		for _, actor := range record.GetActors() {
			e.Author = actor.GetName()
		}
		if note.GetVerb() == job.Verb { // the sessions of all its runs begin with the job's short id
			var whole job.ID
			copy(whole[:], note.GetSession())
			e.Kind = "job"
			e.Id = whole.Short()
			e.Text = ""
		}
		if machines[e.GetId()] == nil {
			out = append(out, e)
		}
		machines[e.GetId()] = append(machines[e.GetId()], record.GetTarget().GetName())
	}
	for _, e := range out {
		e.Device = fault.FirstNames(slices.Compact(slices.Sorted(slices.Values(machines[e.GetId()]))))
	}
	return out
}

// seesWork reports whether the reader may know of a session or job. It belongs to the customer that
// its machine had at the time. Quick support is noted on the technician's own machine, for which
// they need no grant.
func (r reader) seesWork(record *warrenv1.AuditRecord, note *warrenv1.Note) bool {
	for _, actor := range record.GetActors() {
		if note.GetVerb() == "assist" && actor.GetName() == r.Name {
			return true
		}
	}

	id := hex.EncodeToString(record.GetTarget().GetId())
	machine := r.roster.Machine(id)
	if machine == nil {
		return r.Admin || r.Has(id)
	}

	// A machine that was away reports its work late, and its own clock may be wrong. So both times count.
	seesAt := func(at int64) bool {
		return r.sees(&deskv1.TicketEvent{Machine: id, Customer: fleet.CustomerAt(machine, at)})
	}
	return seesAt(note.GetTime()) && seesAt(record.GetTime())
}
