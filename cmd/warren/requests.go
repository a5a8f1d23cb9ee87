package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

// A request is a job that somebody has proposed with --propose. pending, approve and reject decide on it.

type requestJSON struct {
	ID string `json:"id"`
	// Kind is always `job`.
	Kind string `json:"kind"`
	// State is `open`, `approved`, `rejected` or `expired`.
	State          string   `json:"state"`
	Author         string   `json:"author"`
	ServiceAccount bool     `json:"service_account"`
	Customer       string   `json:"customer"`
	Reason         string   `json:"reason"`
	Summary        string   `json:"summary"`
	Devices        []string `json:"devices"`
	User           string   `json:"user"`
	// Digest is what `approve --request` takes as `--digest`.
	Digest    string `json:"digest"`
	Created   string `json:"created"`
	Expires   string `json:"expires"`
	DecidedBy string `json:"decided_by"`
	// Answer says why the request was rejected.
	Answer string `json:"answer"`
	// Job is the ID of the job, once the request is approved.
	Job string `json:"job"`
}

func requestOf(p *jobv1.Proposal) requestJSON {
	return requestJSON{
		ID: p.GetId(), Kind: p.GetKind(), State: p.GetState(), Author: p.GetAuthor(), ServiceAccount: p.GetServiceAccount(),
		Customer: p.GetCustomer(), Reason: p.GetReason(), Summary: p.GetSummary(), Devices: nonNil(p.GetDevices()), User: p.GetUser(),
		Digest: p.GetDigest(), Created: stamp(millis(p.GetCreated())), Expires: stamp(millis(p.GetExpires())),
		DecidedBy: p.GetDecidedBy(), Answer: p.GetAnswer(), Job: p.GetJob(),
	}
}

// propose stores a job as a request, and prints the request's id.
func (a *app) propose(ctx context.Context, c *client.Local, spec *jobv1.Spec, f *actFlags) error {
	req := &jobv1.CreateProposalRequest{Spec: spec, DryRun: true}
	p, err := c.Proposals.Create(ctx, req)
	if err == nil && !f.dry && f.provide != nil {
		err = f.provide(ctx, c)
	}
	if err == nil && !f.dry {
		req.DryRun = false
		p, err = c.Proposals.Create(ctx, req)
	}
	if err != nil {
		return err
	}

	if left := p.GetLeftOut(); len(left) > 0 {
		a.say("warning: the request leaves out what runs no jobs, or what you may not read: %s", some(left, 0))
	}
	switch {
	case a.json:
		// JSON of job create --propose: This is the [proposed job](automation.md#proposed-jobs).
		return a.printJSON(requestOf(p))
	case f.dry:
		a.sayRequest(p)
		a.say("Dry run: nothing was proposed.")
		return nil
	}
	a.say("Proposed %s, as %s on %s.", p.GetSummary(), p.GetUser(), some(p.GetDevices(), 0))
	a.say("Nothing runs unless a person signs it before %s: warren approve --request %s", clock(millis(p.GetExpires())), p.GetId())
	_, err = fmt.Fprintln(a.out, p.GetId())
	return err
}

// sayRequest shows all of a request. The node has spelt out what a terminal would hide or obey.
func (a *app) sayRequest(p *jobv1.Proposal) {
	section := func(title string, lines ...string) {
		for _, line := range lines {
			a.say("  %-11s %s", title, line)
			title = ""
		}
	}

	a.say("%s by %s%s", strings.TrimSpace("Request "+p.GetId()), p.GetAuthor(), onlyIf(p.GetServiceAccount(), ", a service account"))
	section("their words", fmt.Sprintf("%q", p.GetReason()))
	for _, part := range p.GetParts() {
		section(part.GetName(), part.GetLines()...)
	}
	// These come last, where a long script cannot push them off the screen.
	section("user", p.GetUser())
	section("customer", cmp.Or(p.GetCustomer(), "none"))
	section(count(uint64(len(p.GetDevices())), "device"), strings.Join(p.GetDevices(), ", "))
	if p.GetId() != "" {
		section("digest", p.GetDigest())
	}
}

func (a *app) listRequests(ctx context.Context, c *client.Local, all bool) error {
	r, err := c.Proposals.List(ctx, &jobv1.ListProposalsRequest{All: all})
	switch {
	case err != nil:
		return err
	case a.json:
		// JSON of pending --requests: These are the [proposed jobs](automation.md#proposed-jobs).
		return a.printJSON(nonNil(mapped(r.GetProposals(), requestOf)))
	case len(r.GetProposals()) == 0 && all:
		a.say("There is no request of yours, and none that you could approve. Make one with: %s job create --propose", a.self())
		return nil
	case len(r.GetProposals()) == 0:
		a.say("No request is waiting for you. To see ended ones too: %s pending --requests --all", a.self())
		return nil
	}

	rows := mapped(r.GetProposals(), func(p *jobv1.Proposal) []string {
		state := p.GetState() + onlyIf(p.GetDecidedBy() != "", " by "+p.GetDecidedBy())
		outcome := cmp.Or(onlyIf(p.GetJob() != "", "job "+short(p.GetJob())), p.GetAnswer(), "-")
		return []string{p.GetId(), state, p.GetAuthor(), dash(p.GetCustomer()), some(p.GetDevices(), 0), p.GetSummary(), outcome}
	})
	defer a.say("To read one in full, and then sign it: %s approve --request ID", a.self())
	return a.table([]string{"ID", "STATE", "PROPOSED BY", "CUSTOMER", "DEVICES", "WORK", "OUTCOME"}, rows)
}

// sayOpenRequests points plain warren pending to the requests. It only advises, so an error is not worth a word.
func (a *app) sayOpenRequests(ctx context.Context, c *client.Local) {
	if r, _ := c.Proposals.List(ctx, &jobv1.ListProposalsRequest{}); len(r.GetProposals()) > 0 {
		a.say("Proposed jobs wait too: %s pending --requests", a.self())
	}
}

// requestDecision holds the flags with which approve and reject decide on a request.
type requestDecision struct{ id, digest, reason string }

// checkArgs returns a check of the arguments that allows none, and of the command's own flags only own, with
// --request. Without that flag it refuses own, and leaves the rest to other.
func (d *requestDecision) checkArgs(own string, other cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		flags := cmd.Flags()
		if !flags.Changed("request") {
			if flags.Changed(own) {
				return fault.New(fault.Invalid, "--%s goes with --request", own).Try("warren %s --request ID", cmd.Name())
			}
			return other(cmd, args)
		}

		for _, name := range []string{"all", "for", "replaces", "customer", "invite"} {
			if flags.Changed(name) {
				return fault.New(fault.Invalid, "--request does not go with --%s, since each request is decided by itself", name).Try("warren %s --request ID", cmd.Name())
			}
		}
		if len(args) > 0 || d.id == "" {
			return fault.New(fault.Invalid, "--request takes the id of one request, and no machine").Try("warren pending --requests")
		}
		return nil
	}
}

func (a *app) approveRequest(ctx context.Context, c *client.Local, d requestDecision, dry bool) error {
	p, err := c.Proposals.Get(ctx, &jobv1.GetProposalRequest{Id: d.id})
	if err != nil {
		return err
	}
	if dry && a.json {
		// JSON of approve --request.
		return a.printJSON(requestOf(p))
	}
	if dry || !a.yes {
		a.sayRequest(p)
	}
	if dry {
		a.say("Dry run: nothing was signed. The request is %s.", p.GetState())
		return nil
	}

	if a.yes && d.digest == "" {
		return fault.New(fault.Invalid, "--yes needs --digest, which says what you have read").Try("warren approve --request %s --dry-run, which shows the digest", p.GetId())
	}
	if p.GetState() == "expired" {
		return fault.New(fault.Conflict, "request %.8s has expired", p.GetId()).Try("ask %s to propose it again", p.GetAuthor())
	}
	// An approved one may only lack its job, and the node refuses a rejected one.
	if p.GetState() == "open" {
		if err := a.confirm(fmt.Sprintf("Sign this job as yours, and run it as %s on %s?", p.GetUser(), count(uint64(len(p.GetDevices())), "device"))); err != nil {
			return err
		}
	}
	if p, err = c.Proposals.Approve(ctx, &jobv1.ApproveProposalRequest{Id: p.GetId(), Digest: cmp.Or(d.digest, p.GetDigest())}); err != nil {
		return err
	}

	if j, _ := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: p.GetJob(), Limit: 1}); j.GetJob().GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
		a.say("So many machines need a second admin too. The job starts once one has run: warren job approve %s", short(p.GetJob()))
	}
	if a.json {
		// JSON of approve --request.
		return a.printJSON(requestOf(p))
	}
	a.say("Signed. To see the result: %s job show %s --wait", a.self(), short(p.GetJob()))
	_, err = fmt.Fprintln(a.out, short(p.GetJob()))
	return err
}

func (a *app) rejectRequest(ctx context.Context, c *client.Local, d requestDecision) error {
	p, err := c.Proposals.Reject(ctx, &jobv1.RejectProposalRequest{Id: d.id, Reason: validText(d.reason)})
	if err != nil {
		return err
	}
	if a.json {
		// JSON of reject --request.
		return a.printJSON(requestOf(p))
	}
	a.say("Rejected request %s of %s.", p.GetId(), p.GetAuthor())
	return nil
}
