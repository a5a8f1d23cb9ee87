package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type partyJSON struct {
	// Kind is `mesh`, `machine`, `technician`, `invite`, `recovery key`, `policy`, `document`, `site` or
	// `stranger`, also in `target`. Documents include alert rules, receivers, storage settings, silences,
	// saved searches, report schedules, sources and SNMP profiles.
	Kind string `json:"kind"`
	ID   string `json:"id"`
	Name string `json:"name"`
}

type recordJSON struct {
	Sequence uint64 `json:"sequence"`
	Time     string `json:"time"`
	Revision uint64 `json:"revision"`
	// Act is `mesh founded`, `invite made`, `invite revoked`, `machine claimed`, `claim refused`,
	// `claim rejected`, `machine admitted`, `machine renewed`, `machine changed`, `machine revoked`,
	// `technician admitted`, `technician revoked`, `controller named`, `controller removed`,
	// `policy replaced`, `document changed`, `site changed`, `session opened`, `session ended`,
	// `session refused`, `session noted`, `manager named`, `manager removed` or `recovery key replaced`.
	Act    string            `json:"act"`
	Actors []partyJSON       `json:"actors"`
	Target partyJSON         `json:"target"`
	Before map[string]string `json:"before"`
	// After has values that depend on `act`, such as `session`, `verb` and `os_user` for `session opened`.
	After  map[string]string `json:"after"`
	Reason string            `json:"reason"`
	// Statement is the hash of what was signed.
	Statement string `json:"statement"`
	// Missing counts, in a session's record, the earlier records of its device that never arrived.
	Missing uint64 `json:"missing"`
	// Anew means, in a session's record, that the device lost its records and started a new series.
	Anew bool `json:"anew"`
	// Noted is, in a session's record, when it happened by the device's clock. Tables show this time.
	Noted string `json:"noted"`
	// Unnoted is, in a session's record, the number of further refusals that the device only counted.
	Unnoted uint64 `json:"unnoted"`
}

func newAudit(a *app) *cobra.Command {
	var since string
	req := &warrenv1.ListAuditRequest{}
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show who did what in the mesh",
		Long: `Show who did what in the mesh: every action of an admin, with the values before
and after, and every session. The order is the one the controllers agreed on.
Admins read the whole log, and managers the records of their customers.

--customer, --person, --machine and --search narrow it, before --limit counts. A
machine's records belong to the customer that it had at the time. The opening of
a secret or a backup belongs to the customer whose it is.`,
		Example: "  warren audit\n  warren audit --since 2h\n  warren audit --customer acme --person anna\n  warren audit --since 2026-11-27T08:00:00Z --limit 0 --json\n  warren audit verify",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			from, err := sinceOf(since, time.Now())
			if err != nil {
				return err
			}
			req.Since = from
			r, err := c.Audit.List(ctx, req)
			if err != nil {
				return err
			}
			if n := r.GetHashesOnly(); n > 0 {
				defer a.say("note: the log no longer keeps %s. Routine records go first, and the others after a year.", count(n, "older record"))
			}
			if a.json {
				out := []recordJSON{}
				for _, record := range r.GetRecords() {
					out = append(out, recordOf(record))
				}
				// JSON of audit.
				return a.printJSON(out)
			}
			return a.printRecords(r.GetRecords(), silenceTexts(ctx, c, r.GetRecords()))
		}),
	}
	cmd.Flags().StringVar(&since, "since", "", "show records since a duration ago (2h) or a time (2026-11-27T08:00:00Z)")
	cmd.Flags().Uint32Var(&req.Limit, "limit", 200, "show at most this many, the newest; 0 for all")
	cmd.Flags().StringVar(&req.Customer, "customer", "", "only records about the customer with this code")
	cmd.Flags().StringVar(&req.Person, "person", "", "only what this technician did, and what was done to them")
	cmd.Flags().StringVar(&req.Machine, "machine", "", "only what was done to, on or from this machine")
	cmd.Flags().StringVar(&req.Search, "search", "", "only records that have all these words, such as a secret's name")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag is there
	a.completeFlag(cmd, "person", technicians)
	a.completeFlag(cmd, "machine", devices)
	cmd.AddCommand(newAuditVerify(a), newAuditExport(a))
	return cmd
}

func recordOf(r *warrenv1.AuditRecord) recordJSON {
	out := recordJSON{
		Sequence: r.GetSequence(), Time: fine(millis(r.GetTime())), Revision: r.GetRevision(), Act: client.ActWord(r.GetAct()),
		Actors: []partyJSON{}, Target: partyOf(r.GetTarget()), Before: valuesOf(r.GetBefore()), After: valuesOf(r.GetAfter()),
		Reason: r.GetReason(), Statement: fmt.Sprintf("%x", r.GetStatement()), Missing: r.GetMissing(), Anew: r.GetAnew(),
	}
	for _, p := range r.GetActors() {
		out.Actors = append(out.Actors, partyOf(p))
	}
	if n := noteOf(r); n != nil {
		out.Noted = fine(millis(n.GetTime()))
		out.Unnoted = n.GetUnnoted()
	}
	return out
}

// noteOf is the device's own note of a session.
func noteOf(r *warrenv1.AuditRecord) *warrenv1.Note {
	var n warrenv1.Note
	if r.GetNote() == nil || proto.Unmarshal(r.GetNote().GetPayload(), &n) != nil {
		return nil
	}
	return &n
}

func partyOf(p *warrenv1.AuditParty) partyJSON {
	return partyJSON{Kind: client.PartyWord(p.GetKind()), ID: fmt.Sprintf("%x", p.GetId()), Name: p.GetName()}
}

func valuesOf(list []*warrenv1.AuditValue) map[string]string {
	out := map[string]string{}
	for _, v := range list {
		out[v.GetName()] = v.GetValue()
	}
	return out
}

func (a *app) printRecords(list []*warrenv1.AuditRecord, silences map[silenceVersion]string) error {
	if len(list) == 0 {
		a.say("No record matches.")
		return nil
	}
	var rows [][]string
	unexplained := false
	for _, r := range list {
		var actors []string
		for _, p := range r.GetActors() {
			actors = append(actors, shortParty(p))
		}
		at := millis(r.GetTime())
		if n := noteOf(r); n != nil {
			at = millis(n.GetTime()) // when it happened, not when a controller heard of it
		}
		change := changeOf(r)
		if v, ok := silenceVersionOf(r); ok {
			change = cmp.Or(silences[v], change)
			unexplained = unexplained || silences[v] == ""
		}
		rows = append(rows, []string{
			fmt.Sprint(r.GetSequence()), clock(at), dash(strings.Join(actors, "+")),
			client.ActWord(r.GetAct()), shortParty(r.GetTarget()), change,
		})
	}
	err := a.table([]string{"NO", "TIME", "WHO", "WHAT", "ON", "CHANGE"}, rows)
	if unexplained {
		a.say("note: the log has only the hash of a silence, acknowledgement or maintenance window; what it covers is shown while it is in force.")
	}
	return err
}

func shortParty(p *warrenv1.AuditParty) string {
	if p.GetName() != "" {
		return p.GetName()
	}
	if id := p.GetId(); len(id) > 0 {
		return fmt.Sprintf("%.8s", fmt.Sprintf("%x", id))
	}
	return dash(client.PartyWord(p.GetKind()))
}

// changeOf is before and after in one line: "tags: a -> b".
func changeOf(r *warrenv1.AuditRecord) string {
	var out []string
	before := valuesOf(r.GetBefore())
	for _, v := range r.GetAfter() {
		text := v.GetName() + " "
		if v.GetName() == "cause" {
			if said, isRecorded := client.RecordingWords(v.GetValue()); isRecorded {
				out = append(out, said)
				continue
			}
		}
		if v.GetName() == "cause" && r.GetAct() != warrenv1.AuditAct_AUDIT_ACT_SESSION_REFUSED {
			text = "note: " // also counts and destinations, which caused nothing
		}
		if was, ok := before[v.GetName()]; ok {
			text += shortValue(was) + " -> "
			delete(before, v.GetName())
		}
		out = append(out, text+shortValue(v.GetValue()))
	}
	for _, v := range r.GetBefore() {
		switch was, ended := before[v.GetName()]; {
		case ended && v.GetName() == "unconfirmed":
			out = append(out, "confirmed")
		case ended:
			out = append(out, v.GetName()+" "+shortValue(was)+" -> none")
		}
	}
	if r.GetReason() != "" {
		out = append(out, fmt.Sprintf("reason %q", r.GetReason()))
	}
	if n := noteOf(r); n.GetUnnoted() > 0 {
		out = append(out, fmt.Sprintf("%d more refusals before this one", n.GetUnnoted()))
	}
	if n := r.GetMissing(); n > 0 {
		out = append(out, fmt.Sprintf("%d earlier records of this device are missing", n))
	}
	if r.GetAnew() {
		out = append(out, "this device lost its records and started a new series")
	}
	return dash(strings.Join(out, ", "))
}

// shortValue cuts hashes and ids, which --json has whole, and puts times into
// the reader's zone.
func shortValue(s string) string {
	const most = 32
	if t, err := time.Parse(time.RFC3339, s); err == nil {
		return clock(t)
	}
	if len(s) >= most && strings.Trim(s, "0123456789abcdef") == "" {
		return s[:8]
	}
	return s
}

type findingJSON struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Text  string `json:"text"`
}

type verifiedJSON struct {
	OK         bool   `json:"ok"`
	Controller string `json:"controller"`
	Size       uint64 `json:"size"`
	Root       string `json:"root"`
	// HashesOnly counts the old records of which the controller has only hashes.
	HashesOnly  uint64   `json:"hashes_only"`
	Checkpoints uint32   `json:"checkpoints"`
	Vouchers    []string `json:"vouchers"`
	Entries     uint64   `json:"entries"`
	Devices     uint32   `json:"devices"`
	Notes       uint64   `json:"notes"`
	// Findings are the contradictions. Each lies in the range of records from `first` to `last`.
	Findings []findingJSON `json:"findings"`
	// Outdated counts the checkpoints that are too old to compare.
	Outdated uint32 `json:"outdated_checkpoints,omitempty"`
}

func newAuditVerify(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Check that the audit log has not been altered",
		Long: `Check that the audit log has not been altered. The command fetches the whole log
from a controller and compares it with what this machine holds: the controllers'
signed checkpoints, its own trust log, and the session records that devices
signed. It names every contradiction, and then ends with exit code 5.

Only admins can read the log.`,
		Example: "  warren audit verify",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Audit.Verify(ctx, &warrenv1.VerifyAuditRequest{})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of audit verify.
				if err := a.printJSON(verifiedOf(r)); err != nil {
					return err
				}
			} else if len(r.GetFindings()) == 0 {
				_ = writeLines(a.out, layOut([][]string{{wholeLog(r)}}, columns(a.out)))
			} else {
				for _, f := range r.GetFindings() {
					fmt.Fprintln(a.out, printable(f.GetText()))
				}
			}
			if n := len(r.GetFindings()); n > 0 {
				return fault.New(fault.Conflict, "the audit log of %s contradicts what this machine holds in %d places", r.GetController(), n).
					Try("warren audit verify on another admin's machine, then revoke the controller at fault")
			}
			return nil
		}),
	}
}

func verifiedOf(r *warrenv1.VerifyAuditResponse) verifiedJSON {
	out := verifiedJSON{
		OK: len(r.GetFindings()) == 0, Controller: r.GetController(), Size: r.GetSize(), Root: fmt.Sprintf("%x", r.GetRoot()),
		HashesOnly: r.GetHashesOnly(), Checkpoints: r.GetCheckpoints(), Vouchers: nonNil(r.GetVouchers()), Entries: r.GetEntries(),
		Devices: r.GetDevices(), Notes: r.GetNotes(), Findings: []findingJSON{}, Outdated: r.GetOutdatedCheckpoints(),
	}
	for _, f := range r.GetFindings() {
		out.Findings = append(out.Findings, findingJSON{f.GetFirst(), f.GetLast(), f.GetText()})
	}
	return out
}

// wholeLog says in one sentence what was verified.
func wholeLog(r *warrenv1.VerifyAuditResponse) string {
	text := fmt.Sprintf("The audit log of %s is intact: %s with root %x match %s by %s, %s of this machine's trust log, and %s of %s.",
		r.GetController(), count(r.GetSize(), "record"), r.GetRoot()[:4], count(uint64(r.GetCheckpoints()), "checkpoint"),
		strings.Join(r.GetVouchers(), ", "), count(r.GetEntries(), "statement"), count(r.GetNotes(), "session record"), count(uint64(r.GetDevices()), "device"))
	if n := r.GetHashesOnly(); n > 0 {
		text += fmt.Sprintf(" Of %s it has only hashes.", count(n, "older record"))
	}
	if n := r.GetOutdatedCheckpoints(); n > 0 {
		text += fmt.Sprintf(" It could not be compared with %s from before its hashes begin.", count(uint64(n), "checkpoint"))
	}
	return text
}
