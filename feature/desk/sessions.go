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

// sessionsAndJobs returns timeline events for the sessions and jobs whose reason names the ticket
// id. It finds them in the audit log, and includes only machines that v may read. A job is one
// event, however often and on however many machines it has run. The reason itself is left out,
// because it may name another customer.
func sessionsAndJobs(log audit.Log, id string, v viewer) (out []*deskv1.TicketEvent) {
	upper := []byte(id)
	lower := []byte(strings.ToLower(id))
	machinesByEvent := map[string][]string{} // machine names by event ID
	for _, raw := range log.From(0) {
		// Search the raw bytes first, to avoid decoding most records.
		if !bytes.Contains(raw, upper) && !bytes.Contains(raw, lower) {
			continue
		}

		// Keep only the openings of sessions whose reason names the ticket, and that v may see.
		var note warrenv1.Note
		record, err := audit.Decode(raw)
		if err != nil || record.GetAct() != warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED || proto.Unmarshal(record.GetNote().GetPayload(), &note) != nil ||
			!strings.Contains(strings.ToUpper(record.GetReason()), id) || !v.canSeeSession(record, &note) {
			continue
		}

		e := &deskv1.TicketEvent{Ticket: id, Kind: "session", Id: hex.EncodeToString(note.GetSession()), Time: record.GetTime(), Text: note.GetVerb()}
		_, e.Recorded = recording.ParseMark(note.GetCause())
		// If the record has several actors, the last one is shown.
		for _, actor := range record.GetActors() {
			e.Author = actor.GetName()
		}
		if note.GetVerb() == job.Verb { // The session IDs of all runs of a job begin with the job's short ID.
			var jobID job.ID
			copy(jobID[:], note.GetSession())
			e.Kind = "job"
			e.Id = jobID.Short()
			e.Text = ""
		}

		if machinesByEvent[e.GetId()] == nil {
			out = append(out, e)
		}
		machinesByEvent[e.GetId()] = append(machinesByEvent[e.GetId()], record.GetTarget().GetName())
	}

	for _, e := range out {
		e.Device = fault.FirstNames(slices.Compact(slices.Sorted(slices.Values(machinesByEvent[e.GetId()]))))
	}
	return out
}

// canSeeSession reports whether v may know of the session or job in an audit record. A session
// belongs to the customer that its machine had at the time.
func (v viewer) canSeeSession(record *warrenv1.AuditRecord, note *warrenv1.Note) bool {
	// Quick support is recorded for the technician's own machine. Technicians see their own such
	// sessions without a grant.
	for _, actor := range record.GetActors() {
		if note.GetVerb() == "assist" && actor.GetName() == v.Name {
			return true
		}
	}

	machineID := hex.EncodeToString(record.GetTarget().GetId())
	machine := v.roster.Machine(machineID)
	if machine == nil {
		return v.Admin || v.Has(machineID)
	}

	// A machine that was offline reports its sessions late, and its own clock may be wrong. So v
	// must have access at both the machine's time and the time of the audit record.
	canReadAt := func(at int64) bool {
		return v.canRead(&deskv1.TicketEvent{Machine: machineID, Customer: fleet.CustomerAt(machine, at)})
	}
	return canReadAt(note.GetTime()) && canReadAt(record.GetTime())
}
