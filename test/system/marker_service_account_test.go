//go:build linux

package system

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/feature/automation/calls"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
	"warren/node/fault"
	"warren/node/host"
)

// A service account with read calls every procedure, for real and not as a dry run.
func TestAServiceAccountChangesNothingAndSeesNoOtherCustomer(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	restictest.Program(t)
	p := newProvider(t)
	bot := p.joinServiceAccount(p.hq, "bot", "--on", "customer:acme", "--monitor", "read", "--register", "read")
	theirs := p.joinServiceAccount(p.hq, "other-bot", "--on", "customer:zebra", "--monitor", "read")
	request := read[struct{ ID string }](theirs.daemon, "run", "zebra-srv", "--propose", "--reason", "for zebra", "--", "echo", "zebra").ID
	ofAnna := read[struct{ ID string }](p.callers[0], "run", "acme-srv", "--propose", "--reason", "why", "--", "true").ID
	p.hq.prints("other-bot has proposed", "alerts")
	bot.prints("IsUp", "alerts")

	p.words.forReal = true
	p.words.byName["id"] = append(p.words.byName["id"], request, ofAnna)
	p.words.byName["kind"] = append(p.words.byName["kind"], document.Request, document.RequestDecision)
	p.words.byName["alert"] = []string{read[[]struct{ ID string }](bot.daemon, "alerts", "--device", "acme-srv")[0].ID}
	before := p.everythingStored(bot.name)
	p.sweep(bot.socket()).findsNothing("a service account on its socket", 20)
	p.sweepAPI(bot)
	bot.inside(func(h host.Host) {
		p.sweepOthers(bot.name, h)
		forgeAsServiceAccount(t, h)
	})
	if after := p.everythingStored(bot.name); after != before {
		t.Errorf("before, the mesh had\n%s\nand now it has\n%s", before, after)
	}

	// Proposing does change something, and the comparison notices that.
	if answer := bot.callTool("propose_job", `{"spec": {"selector": ["acme-srv"]}, "script": "uptime", "reason": "slow"}`); !strings.Contains(answer, `open`) {
		t.Errorf("proposing gives %s", answer)
	}
	if p.everythingStored(bot.name) == before {
		t.Error("a proposal has changed nothing")
	}
}

// everythingStored describes what a technician could have changed: their part of the audit log, which has every
// document, row, invite, session and run that was not refused, and the tickets, apart from those in which their machine asks for help.
func (p *provider) everythingStored(technician string) string {
	var lines []string
	for line := range strings.Lines(p.hq.must("audit", "--limit", "0")) {
		if words := strings.Fields(line); slices.Contains(words, technician) && !strings.Contains(line, "refused") {
			lines = append(lines, strings.Join(words, " ")+"\n")
		}
	}

	type queued struct{ ID, Device, State, Assignee, Updated string }
	tickets := slices.DeleteFunc(read[[]queued](p.hq, "tickets", "--all"), func(q queued) bool { return q.Device == technician })
	return fmt.Sprint(lines, tickets, p.hq.must("--json", "register", "history", "components"), p.hq.must("--json", "technicians"))
}

// sweepAPI makes every published call and calls every tool, with each word in each field.
func (p *provider) sweepAPI(s serviceAccount) {
	schemas := procedures()
	answered := 0
	for _, call := range calls.All() {
		for _, req := range p.words.requests(schemas[call.Procedure].Input(), 0) {
			body := protojson.MarshalOptions{}.Format(req)
			status, answer := s.patiently(call.Procedure, body)
			if status == 200 {
				answered++
			}
			if call.Tool != "" {
				answer += s.callTool(call.Tool, body)
			}
			if finding := excerpt(p.needles, []byte(answer)); finding != "" {
				p.t.Errorf("%s %s gives %s", call.Procedure, body, finding)
			}
			if call.Writes && status == 200 {
				p.t.Errorf("%s %s is not refused", call.Procedure, body)
			}
		}
	}

	if found := s.callTool("search_devices", `{"query": "acme-srv"}`); answered < 100 || !strings.Contains(found, "INVENTORY_STATE_REPORTED") {
		p.t.Errorf("only %d calls were answered, and the tool gives %.300s", answered, found)
	}
}

// forgeAsServiceAccount signs documents with the key on the account's machine, past the checks of its node.
func forgeAsServiceAccount(t *testing.T, h host.Host) {
	t.Helper()
	stored, err := h.Machine.Files.Technician()
	if err != nil {
		t.Fatal(err)
	}
	window, _ := proto.Marshal(&fleetv1.Silence{Kind: fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE, End: time.Now().Add(time.Hour).UnixMilli()})

	for _, draft := range []document.Draft{
		{Kind: "silence", Body: window}, {Kind: "script", Customer: "acme"}, {Kind: "search"}, {Kind: document.Job}, {Kind: document.Request, Customer: marker},
	} {
		draft.Name = "forged"
		draft.Revision = 1
		signed, err := draft.Sign(h.Machine.Trust(), ed25519.NewKeyFromSeed(stored.Seed))
		if err == nil {
			_, err = h.Records.Proposer.Propose(t.Context(), &warrenv1.DocumentChanged{Change: &warrenv1.DocumentChanged_Document{Document: signed}})
		}
		if fault.KindOf(err) != fault.Denied {
			t.Errorf("a forged %s gives %v", draft.Kind, err)
		}
	}
}
