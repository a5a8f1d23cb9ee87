package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

// few is on how many machines a job starts without a question.
const few = 5

// act does work on the machines of a selector: at once, or as a job that the
// controllers keep. It says how many they are, and asks if they are more than a few.
// The values of work.Secrets come from the environment or from the person.
func (a *app) act(cmd *cobra.Command, selector []string, work *jobv1.Work, f *actFlags) error {
	spec, err := f.spec(selector, work)
	if err != nil {
		return err
	}
	headersUser, err := client.UserOfScript(work.GetScript())
	if err != nil {
		return err
	}
	spec.User = cmp.Or(f.user, headersUser, spec.GetUser())
	undo, err := a.undoOf(f, spec.GetTerms())
	if err != nil {
		return err
	}
	return a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		a.warnOfQueries(selector...)
		script, err := f.fetchScript(ctx, c, spec)
		if err != nil {
			return err
		}
		if script != nil {
			a.say("%s", scriptOrigin(script))
		}
		spec.Work.Undo = undo
		if f.propose {
			return a.propose(ctx, c, spec, f)
		}
		p, err := c.Runs.Preview(ctx, spec)
		if err != nil {
			return err
		}
		allowed := slices.DeleteFunc(slices.Clone(p.GetTargets()), func(r *jobv1.Result) bool { return r.GetState() == jobv1.State_STATE_DENIED })
		runsNow := !f.later() && !p.GetStore() && !f.dry
		if p.GetNeedsApproval() && runsNow {
			return client.NeedsApproval(len(allowed))
		}
		if f.replace {
			if isDone, err := a.previewReplacement(ctx, c, spec); err != nil || isDone {
				return err
			}
		}
		if f.explain != nil {
			f.explain(ctx, c, allowed)
		}
		if f.dry {
			return a.printPreview(spec, p, script)
		}
		asks := len(allowed) > few || f.destructive && (len(allowed) > 0 || spec.GetContinuous())
		willAsk := asks && !a.yes
		deservesPreview := !p.GetSingle() || f.later() || script != nil || headersUser != "" || p.GetStops() > 0
		if willAsk || !a.json && deservesPreview {
			a.sayPreview(spec, p)
		} else if asks && !a.json {
			a.sayCustomers(targetsByCustomer(p))
		}
		if asks {
			question := fmt.Sprintf("Go ahead on %s?", count(uint64(len(allowed)), client.TargetWord(work)))
			if p.GetStops() > 0 {
				question = fmt.Sprintf("Go ahead, and stop %s?", count(uint64(p.GetStops()), client.TargetWord(work)))
			}
			if err := a.confirm(question); err != nil {
				return err
			}
			if p.GetStops() > 0 {
				action := spec.GetWork().GetAction()
				action.Options["stop"] = "true"
			}
		}
		if spec.Secrets, err = a.secretValues(spec.GetWork().GetSecrets()); err != nil {
			return err
		}
		if f.provide != nil {
			if err := f.provide(ctx, c); err != nil {
				return err
			}
		}
		spec.Previewed = p.GetDigest()
		switch {
		case f.replace:
			return a.replaceJob(ctx, c, spec, p)
		case f.later() || p.GetNeedsApproval():
			return a.createJob(ctx, c, spec, p)
		case p.GetStore():
			return a.follow(ctx, c, spec, p, f)
		}
		return a.runNow(ctx, c, spec, p, f)
	})(cmd, nil)
}

// fetchScript puts the library's script into spec, if the flags name one, and gives it.
// One that a technician other than an admin has written is not run without a question.
func (f *actFlags) fetchScript(ctx context.Context, c *client.Local, spec *jobv1.Spec) (*jobv1.LibraryScript, error) {
	if f.library == nil {
		return nil, nil
	}
	given := spec.GetWork()
	p, err := c.Scripts.Prepare(ctx, &jobv1.PrepareScriptRequest{
		Script: f.library, Parameters: given.GetParameters(), Secrets: given.GetSecrets(), Args: given.GetScript().GetArgs(),
	})
	if err != nil {
		return nil, err
	}
	spec.Work, spec.User = p.GetWork(), cmp.Or(f.user, p.GetScript().GetUser(), spec.GetUser())
	f.destructive = p.GetForeign() || p.GetChanges()
	if len(p.GetWork().GetSecrets()) > 0 && f.continuous {
		return nil, fault.New(fault.Invalid, "the script needs a secret, which cannot be sealed to machines that match later").Try("again without --continuous")
	}
	return p.GetScript(), nil
}

// sayPreview says what is about to run, and where.
func (a *app) sayPreview(spec *jobv1.Spec, p *jobv1.PreviewResponse) {
	var names, polled []string
	states := map[jobv1.State]int{}
	for _, r := range p.GetTargets() {
		names = append(names, r.GetDevice())
		states[r.GetState()]++
		if r.GetPolled() != nil && r.GetState() != jobv1.State_STATE_DENIED {
			polled = append(polled, r.GetDevice())
		}
	}
	noun := client.TargetWord(spec.GetWork())
	where := count(uint64(len(names)), noun)
	if p.GetEverything() && len(names) > 1 && noun == "machine" {
		where = "all " + where + " of the mesh"
	}
	if len(names) > 0 {
		where += " (" + some(names, 0) + ")"
	}
	if spec.GetContinuous() {
		where += " and on those that match later"
	}
	for _, s := range []jobv1.State{jobv1.State_STATE_OFFLINE, jobv1.State_STATE_DENIED} {
		if states[s] > 0 {
			where += fmt.Sprintf("; %d %s", states[s], client.RunWord(s))
		}
	}
	if noun == "machine" {
		a.say("%s: as %s on %s.", client.WorkSummary(spec.GetWork()), printable(p.GetUser()), where)
	} else {
		a.say("%s: on %s.", client.WorkSummary(spec.GetWork()), where)
	}
	a.sayCustomers(targetsByCustomer(p))
	if effect := client.PolledEffect(spec.GetWork()); len(polled) > 0 && effect != "" {
		a.say("Without an agent (%s): %s.", some(polled, 0), effect)
	}
	if p.GetStops() > 0 {
		a.say("The resize needs a stop: %s will be shut down, and started again afterwards.", count(uint64(p.GetStops()), noun))
	}
	when, rollout, _ := termWords(spec.GetTerms())
	if t := spec.GetTerms(); t.GetSchedule() != nil || t.GetCheck() != nil || t.GetTrigger() != nil {
		a.say("When: %s.", printable(strings.Join(when, ", ")))
	}
	if len(rollout) > 0 {
		a.say("Roll-out: %s.", strings.Join(rollout, ", "))
	}
	if undo := spec.GetWork().GetUndo(); undo != nil {
		a.say("Undo: %s.", printable(undoWords(undo)))
	} else if r := spec.GetTerms().GetRollout(); r.GetStopAt() != nil && r.GetParallel() == 0 && len(r.GetRings()) == 0 && len(names) > 1 && !r.GetInfrastructureLast() {
		a.say("warning: without --parallel or --rings, the machines start together, before --stop-at can stop any")
	}
	if n := p.GetLeftOut(); n > 0 {
		a.say("Left out %s for which a field of the search is unknown.", count(uint64(n), noun))
	}
}

type previewJSON struct {
	DryRun        bool            `json:"dry_run"`
	User          string          `json:"user"`
	NeedsApproval bool            `json:"needs_approval"`
	Results       []runResultJSON `json:"results"`
	// Script is the script that `--library` names.
	Script *scriptJSON `json:"script,omitempty"`
	// Stops is how many virtual machines a resize has to stop.
	Stops uint32 `json:"stops,omitempty"`
}

func (a *app) printPreview(spec *jobv1.Spec, p *jobv1.PreviewResponse, script *jobv1.LibraryScript) error {
	if a.json {
		out := previewJSON{true, p.GetUser(), p.GetNeedsApproval(), runResultsOf(p.GetTargets()), nil, p.GetStops()}
		if script != nil {
			out.Script = new(scriptOf(script))
		}
		// JSON of run --dry-run.
		return a.printJSON(out)
	}
	a.sayPreview(spec, p)
	if p.GetNeedsApproval() {
		a.say("So many machines need the signature of a second admin.")
	}
	var rows [][]string
	answers := mapped(p.GetTargets(), func(r *jobv1.Result) sameAnswer { return sameAnswer{r, []string{r.GetDevice()}} })
	if isCrowd(p.GetTargets()) {
		answers = sameAnswers(p.GetTargets())
	}
	for _, s := range answers {
		state := client.RunWord(s.GetState())
		if s.GetState() == jobv1.State_STATE_QUEUED {
			state = "ready"
		}
		rows = append(rows, []string{some(s.devices, 0), state, s.detail()})
	}
	defer a.say("Dry run: nothing was started.")
	return a.table([]string{"DEVICE", "STATE", "DETAIL"}, rows)
}

// createJob leaves a job to the controllers, and prints its id.
func (a *app) createJob(ctx context.Context, c *client.Local, spec *jobv1.Spec, p *jobv1.PreviewResponse) error {
	a.warnOfNamesake(ctx, c, spec.GetTerms().GetName())
	j, err := c.Jobs.Create(ctx, spec)
	if err != nil {
		return err
	}
	return a.sayJobStored(j, p, "Created")
}

// sayJobStored prints the id of a job that was created or replaced, and says what follows.
func (a *app) sayJobStored(j *jobv1.Job, p *jobv1.PreviewResponse, did string) error {
	a.warnOfRefusals(p)
	if a.json {
		// JSON of job create, update, run --name, service start --name, service stop --name, service
		// restart --name, service enable --name, service disable --name, process kill --name, reboot --name,
		// shutdown --name, software install --name, software remove --name, patches apply --name, patches
		// undo --name, posture fix --name, posture accept --name, posture scan --name, sensors set --name,
		// sensors forget --name, vms resize --name, vms tag --name: This is printed for every
		// [job for later](jobs.md#jobs-for-later). The command has
		// [further outputs](cli.md#commands-that-start-a-job).
		return a.printJSON(jobOf(j))
	}
	id := short(j.GetId())
	switch {
	case j.GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL:
		a.say("%s. It starts once another admin has run: warren job approve %s", did, id)
	case j.GetExpires() == 0: // it has no end to wait for
		a.say("%s the job. To see its runs: %s job show %s", did, a.self(), id)
	default:
		a.say("%s the job, and did not wait for its result. To see that: %s job show %s --wait", did, a.self(), id)
	}
	_, err := fmt.Fprintln(a.out, id)
	return err
}

// warnOfNamesake names a job that a new one may be meant to replace, and does not.
func (a *app) warnOfNamesake(ctx context.Context, c *client.Local, name string) {
	if name == "" {
		return
	}
	r, _ := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: name}) // a warning is no reason to fail
	if j := r.GetJob(); j.GetTerms().GetName() == name && !client.JobEnded(j.GetState()) {
		a.say("warning: job %s has the same name and stays in force; to end it: %s job cancel %[1]s", short(j.GetId()), a.self())
	}
}
