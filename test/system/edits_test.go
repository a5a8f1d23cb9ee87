//go:build linux

package system

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/porttest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
	"warren/test/harness"
)

// A change is one person's command, with the text that shows has once it counts.
type change struct {
	command string
	leaves  string
	// removes means that the text is gone instead.
	removes bool
}

func adds(command, leaves string) change { return change{command: command, leaves: leaves} }

func removes(command, text string) change { return change{command, text, true} }

// A race has two people change one document at once. In its texts, # is the number of the round, and
// a word is split at spaces only.
type race struct {
	name    string
	prepare []string
	changes [2]change
	shows   string
}

func documentRaces(m *mesh) []race {
	for round := range raceRounds {
		for _, name := range []string{"One", "Two"} {
			m.file(fmt.Sprint(name, round, ".yaml"), fmt.Sprintf("groups:\n- name: %[1]s%[2]d\n  rules:\n  - alert: %[1]s%[2]d\n    expr: vector(0) > 1\n", name, round))
		}
	}
	script := m.file("tidy.sh", "#!/bin/sh\necho first\n")
	nextScript := m.file("next.sh", "#!/bin/sh\necho second\n")
	logo := m.file("logo.svg", `<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>`)
	password := m.file("password", "correct horse")
	hook := m.file("hook", "http://127.0.0.1:1/hook")
	silent := porttest.Address(m.t)
	shortRetention := m.file("short.yaml", "retention: 41d\n")
	longRetention := m.file("long.yaml", "retention: 97d\n")
	in := func(name string) string { return filepath.Join(m.dir, name) }

	return []race{
		{"rules", nil, [2]change{adds("alerts rules add "+in("One#.yaml"), "One#"), adds("alerts rules add "+in("Two#.yaml"), "Two#")}, "alerts rules show"},
		{
			"receivers", nil,
			[2]change{adds("alerts notify add mail one# a@example.com", "one#"), adds("alerts notify add mail two# b@example.com", "two#")},
			"alerts notify show",
		},
		{
			"receivers' secrets", nil,
			[2]change{adds("alerts notify add webhook five# --secret-file "+hook, "five#"), adds("alerts notify add webhook six# --secret-file "+hook, "six#")},
			"alerts notify show",
		},
		{
			"thresholds", nil,
			[2]change{adds("alerts thresholds set DiskFull 8# --on hq", `"value":8#`), adds("alerts thresholds set DiskFull 7# --on anna", `"value":7#`)},
			"alerts thresholds DiskFull --json",
		},
		{
			"new customer", nil,
			[2]change{adds("customers add c# --name First# --yes", "First#"), adds("customers add c# --name Second# --yes", "Second#")},
			"customers show c# --json",
		},
		{
			"customer", nil,
			[2]change{adds("customers set c# --answer-hours 17", `hours":17`), adds("customers set c# --name New#", "New#")},
			"customers show c# --json",
		},
		{
			"provider",
			[]string{"report branding --logo="},
			[2]change{adds("report branding --name Firm#", "Firm#"), adds("report branding --logo "+logo, "svg")},
			"report branding",
		},
		{
			"search",
			[]string{"searches save s# true"},
			[2]change{adds("searches set s# --customer c#", `"c#"`), adds(`searches save s# device.name=="n#"`, "n#")},
			"searches --json",
		},
		{
			"search alert",
			[]string{"searches save gone# false"},
			[2]change{removes("searches remove gone# --yes", "gone#"), adds("searches set gone# --alert warning", "")},
			"searches",
		},
		{
			"script",
			[]string{"script add " + script + " --name tidy#"},
			[2]change{adds("script set tidy# --customer c#", `"c#"`), adds("script add "+nextScript+" --name tidy#", "second")},
			"script show tidy# --json",
		},
		{
			"source",
			[]string{"sources add tcp web# " + silent + " --poller hq"},
			[2]change{adds("sources set web# --tag +one#", "one#"), adds("sources set web# --tag +two#", "two#")},
			"sources --json",
		},
		{
			"secret",
			[]string{"secrets add router# --reader owner,anna --secret-file " + password},
			[2]change{adds("secrets set router# --note note#", "note#"), removes("secrets remove router# --yes", "router#")},
			"secrets --json",
		},
		{
			"crisis",
			[]string{"crisis start --customer c# --reason flood --until 1h --yes"},
			[2]change{removes("crisis end --customer c# --yes", `"c#"`), adds("crisis start --customer c# --until 2h --yes", "")},
			"crisis --json",
		},
		{
			"feeds",
			[]string{"patches feeds set --fetch=true --mirror http://" + silent},
			[2]change{adds("patches feeds set --fetch=false", `"fetch":false`), adds("patches feeds set --mirror http://"+silent+"/m#", "/m#")},
			"patches feeds --json",
		},
		{
			"storage", nil,
			[2]change{adds("storage apply --yes --if-revision # "+shortRetention, "41d"), adds("storage apply --yes --if-revision # "+longRetention, "97d")},
			"storage show",
		},
		{
			"silences", nil,
			[2]change{adds("alerts maintenance hq --reason one#", "one#"), adds("alerts maintenance hq --reason two#", "two#")},
			"alerts silences",
		},
		{
			"report",
			[]string{"alerts notify add mail reports# r@example.com", "report schedule old# health --to reports#"},
			[2]change{removes("report unschedule old# --yes", "old#"), adds("report schedule new# inventory --to reports#", "new#")},
			"report schedules",
		},
		{
			"acceptance",
			[]string{"patches accept CVE-2030-100# --on hq --on anna --on web --until 1d --reason known"},
			[2]change{removes("patches accept CVE-2030-100# --on hq --remove", `"hq"`), removes("patches accept CVE-2030-100# --on anna --remove", `"anna"`)},
			"patches accept CVE-2030-100# --on hq --on anna --on web --remove --dry-run --json",
		},
		{
			"store",
			[]string{"snapshots stores add st# --on hq --dir " + in("store#")},
			[2]change{adds("snapshots stores set st# --quota 1#GB", ":1#"), adds("snapshots stores set st# --dir "+in("moved#")+" --begin-anew", "moved#")},
			"snapshots stores --json",
		},
		{
			"new plan, and restic's hashes", nil,
			[2]change{adds("snapshots plans add new# tag:none --store st# --path /one#", "/one#"), adds("snapshots plans add new# tag:none --store st# --path /two#", "/two#")},
			"snapshots plans",
		},
		{
			"plan",
			[]string{"snapshots plans add docs# tag:none --store st# --path /srv/data"},
			[2]change{adds("snapshots plans set docs# --path /srv/shop#", "/srv/shop#"), adds("snapshots plans set docs# --keep daily=3#", "daily=3#")},
			"snapshots plans --json",
		},
		{
			"removed plan", nil,
			[2]change{removes("snapshots plans remove docs# --yes", "docs#"), adds("snapshots plans set docs# --every 6h", "")},
			"snapshots plans",
		},
	}
}

// managerRaces are for the documents that two managers of the customer acme share.
func managerRaces() []race {
	return []race{
		{
			"a customer's thresholds", nil,
			[2]change{adds("alerts thresholds set DiskFull 6# --on customer:acme", `"value":6#`), adds("alerts thresholds set DiskFull 5# --on web", `"value":5#`)},
			"alerts thresholds DiskFull --json",
		},
		{
			"a customer's receivers", nil,
			[2]change{adds("alerts notify add mail three# a@example.com", "three#"), adds("alerts notify add mail four# b@example.com", "four#")},
			"alerts notify show",
		},
	}
}

// A dialog is for a document that commands only give whole, so that only the API can change it. open
// reads the document, and returns what saves a version with a text.
type dialog struct {
	prepare []string
	open    func(c *client.Local) (save func(text string) error)
}

func dialogs(ctx context.Context, m *mesh) map[string]dialog {
	const profile = "description: %s\nwhen: 1.3.6.1.2.1.105.1\nreader: poe\n"
	return map[string]dialog{
		"profile": {[]string{"sources", "profiles", "add", m.file("mine.yaml", fmt.Sprintf(profile, "first"))}, func(c *client.Local) func(string) error {
			list, err := c.Sources.Profiles(ctx, &agentlessv1.ProfilesRequest{})
			m.check(err)
			i := slices.IndexFunc(list.GetProfiles(), func(p *agentlessv1.ListedProfile) bool { return p.GetProfile().GetName() == "mine" })
			return func(text string) error {
				_, err := c.Sources.SaveProfile(ctx, &agentlessv1.Profile{Name: "mine", Text: fmt.Appendf(nil, profile, text), IfRevision: &list.Profiles[i].Revision})
				return err
			}
		}},
		"report schedule": {strings.Fields("report schedule a-first health --to reports0"), func(c *client.Local) func(string) error {
			list, err := c.Reports.ListSchedules(ctx, &fleetv1.ListReportSchedulesRequest{})
			m.check(err)
			schedule := list.GetSchedules()[0]
			return func(text string) error {
				schedule.Selector = []string{"tag:" + text}
				schedule.IfRevision = new(schedule.GetRevision())
				_, err := c.Reports.PutSchedule(ctx, schedule)
				return err
			}
		}},
		"mandate": {strings.Fields("technicians grant mia --on customer:acme --manage --tag first --yes"), func(c *client.Local) func(string) error {
			mandate := func(tag string) *warrenv1.Mandate { return &warrenv1.Mandate{Customer: "acme", Tags: []string{tag}} }
			return func(text string) error {
				_, err := c.Policy.SetMandate(ctx, &warrenv1.SetMandateRequest{Technician: "mia", Seen: mandate("first"), Mandate: mandate(text)})
				return err
			}
		}},
		"job": {[]string{"job", "create", "hq", "--name", "tidy", "--every", leapDays, "--", "true"}, func(c *client.Local) func(string) error {
			old, err := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: "tidy"})
			m.check(err)
			return func(text string) error {
				old.Job.Terms.Reason = text
				spec := &jobv1.Spec{Selector: []string{"hq"}, Work: old.GetWork(), Terms: old.GetJob().GetTerms()}
				_, err := c.Jobs.Put(ctx, &jobv1.PutJobRequest{Spec: spec, Replaces: &jobv1.JobRequest{Job: old.GetJob().GetId()}})
				return err
			}
		}},
	}
}

// runDialogs has two people open each dialog, and save at once.
func runDialogs(t *testing.T, first, second *daemon, all map[string]dialog) {
	t.Helper()
	one, other := client.NewLocal(platform.Dir(first.dir)), client.NewLocal(platform.Dir(second.dir))
	defer one.Close()
	defer other.Close()

	for name, d := range all {
		first.must(d.prepare...)
		agree(t, first, second)
		saveOne, saveOther := d.open(one), d.open(other)

		var errs [2]error
		var both sync.WaitGroup
		both.Go(func() { errs[0] = saveOne("one") })
		both.Go(func() { errs[1] = saveOther("two") })
		both.Wait()
		if !slices.Contains(errs[:], nil) || fault.KindOf(cmp.Or(errs[:]...)) != fault.Conflict {
			t.Errorf("%s: the two changes give %v", name, errs)
		}
	}
}

const raceRounds = 3

func TestTwoChangesAtOnceBothCountOrOneIsRefused(t *testing.T) {
	waittest.Long(t)
	restictest.Program(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	hq.must("alerts", "notify", "smtp", "--server", porttest.Address(t), "--from", "warren@example.com")
	hq.must("customers", "add", "acme", "--yes")
	m.join(hq, "web", "--customer", "acme")
	runRaces(t, hq, anna, documentRaces(m))

	var managers []*daemon
	for _, name := range []string{"mia", "max"} {
		managers = append(managers, m.join(hq, name, "--role", "technician"))
		hq.must("technicians", "grant", name, "--on", "customer:acme", "--manage", "--yes")
	}
	agree(t, hq, managers[0], managers[1])
	runRaces(t, managers[0], managers[1], managerRaces())
	runDialogs(t, hq, anna, dialogs(t.Context(), m))
}

func runRaces(t *testing.T, first, second *daemon, races []race) {
	t.Helper()
	for _, r := range races {
		for round := range raceRounds {
			numbered := strings.NewReplacer("#", fmt.Sprint(round)).Replace
			for _, command := range r.prepare {
				first.must(strings.Fields(numbered(command))...)
			}
			agree(t, first, second)

			results := atOnce(first, second, strings.Fields(numbered(r.changes[0].command)), strings.Fields(numbered(r.changes[1].command)))
			shown := strings.Join(strings.Fields(first.must(strings.Fields(numbered(r.shows))...)), "")
			checkRace(t, r, results, func(text string) bool { return strings.Contains(shown, numbered(text)) })
		}
	}
}

// checkRace fails unless one change has succeeded, and each either counts or was refused.
func checkRace(t *testing.T, r race, results [2]harness.Result, isShown func(text string) bool) {
	t.Helper()
	if results[0].Code != 0 && results[1].Code != 0 {
		t.Errorf("%s: neither change counts: %v", r.name, results)
	}

	isRemoved := slices.ContainsFunc([]int{0, 1}, func(i int) bool { return r.changes[i].removes && results[i].Code == 0 })
	for i, c := range r.changes {
		switch code := results[i].Code; {
		case code == 5, code != 0 && isRemoved:
		case code != 0:
			t.Errorf("%s: %v", r.name, results[i])
		case c.removes && isShown(c.leaves):
			t.Errorf("%s: what %q has removed is back", r.name, c.command)
		case !isRemoved && !isShown(c.leaves):
			t.Errorf("%s: %q has exited with 0, but its change is lost", r.name, c.command)
		}
	}
}

// atOnce runs a command on each of two machines at the same moment.
func atOnce(first, second *daemon, firstArgs, secondArgs []string) (results [2]harness.Result) {
	var both sync.WaitGroup
	both.Go(func() { results[0] = first.run(firstArgs...) })
	both.Go(func() { results[1] = second.run(secondArgs...) })
	both.Wait()
	return results
}

func TestApprovingAChangedJobCancelsTheOldOne(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	for i := range 9 { // with these, a job for all needs a second admin
		m.join(hq, fmt.Sprint("pc", i))
	}
	agree(t, hq, anna)
	type shownJob struct{ ID, State string }
	old := read[shownJob](hq, "job", "create", "hq", "--every", leapDays, "--", "true")

	local := client.NewLocal(platform.Dir(hq.dir))
	defer local.Close()
	stored, err := local.Jobs.Get(t.Context(), &jobv1.GetJobRequest{Job: old.ID})
	m.check(err)
	change := func() string {
		spec := &jobv1.Spec{Selector: []string{"true"}, Work: stored.GetWork(), Terms: stored.GetJob().GetTerms()}
		r, err := local.Jobs.Put(t.Context(), &jobv1.PutJobRequest{Spec: spec, Replaces: &jobv1.JobRequest{Job: old.ID}})
		m.check(err)
		return r.GetJob().GetId()
	}
	first, second := change(), change()
	if state := read[shownJob](hq, "job", "show", old.ID).State; state != "active" {
		t.Errorf("before the approval, the old job is %s", state)
	}

	anna.must("job", "approve", first, "--yes")
	if state := read[shownJob](hq, "job", "show", old.ID).State; state != "cancelled" {
		t.Errorf("after the approval, the old job is %s", state)
	}
	anna.refused(5, "has been cancelled or replaced meanwhile", "job", "approve", second, "--yes")
}

func TestTwoReplacementsAtOnceLeaveOneJob(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	m.join(hq, "web")
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	agree(t, hq, anna)

	for round := range 2 * raceRounds {
		name := fmt.Sprint("close-", round)
		create := []string{"job", "create", "web", "--name", name, "--every", leapDays, "--replace", "--", "echo"}
		results := atOnce(hq, anna, append(slices.Clip(create), "one"), append(slices.Clip(create), "two"))

		inForce := 0
		for _, j := range read[[]struct{ Name, State string }](hq, "job", "list") {
			if j.Name == name && j.State != "cancelled" {
				inForce++
			}
		}
		succeeded := 0
		for _, r := range results {
			if r.Code == 0 {
				succeeded++
			} else if r.Code != 5 {
				t.Error(r)
			}
		}
		if inForce > 1 || inForce != succeeded {
			t.Errorf("%d jobs named %s are in force after %v", inForce, name, results)
		}
	}
}
