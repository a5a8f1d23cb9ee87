package main

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type mandateJSON struct {
	Customer string   `json:"customer"`
	Tags     []string `json:"tags"`
	Sites    []string `json:"sites"`
}

func mandateOf(m *warrenv1.Mandate) mandateJSON {
	return mandateJSON{m.GetCustomer(), nonNil(m.GetTags()), nonNil(m.GetSites())}
}

// assignableWords says which tags and sites a mandate lists.
func assignableWords(m *warrenv1.Mandate) string {
	tags := cmp.Or(prefixed("the tags ", strings.Join(m.GetTags(), ", ")), "no tags")
	sites := cmp.Or(prefixed("the sites ", strings.Join(m.GetSites(), ", ")), "no sites")
	return printable(tags + " and " + sites)
}

// mandateFlags holds the flags of technicians grant --manage.
type mandateFlags struct {
	cmd         *cobra.Command
	manage      bool
	tags, sites []string
}

func (m *mandateFlags) addTo(a *app, cmd *cobra.Command) {
	m.cmd = cmd
	f := cmd.Flags()
	f.BoolVar(&m.manage, "manage", false, "make them the manager of the customer in --on; --manage=false ends that")
	f.StringSliceVar(&m.tags, "tag", nil, "with --manage: a tag that they may assign; repeatable")
	f.StringArrayVar(&m.sites, "site", nil, "with --manage: a site that they may assign; repeatable")
	a.completeFlag(cmd, "tag", tags)
}

func (m *mandateFlags) given() bool { return m.anyChanged("manage", "tag", "site") }

func (m *mandateFlags) anyChanged(flags ...string) bool {
	return slices.ContainsFunc(flags, m.cmd.Flags().Changed)
}

// request is the preview of the mandate that the flags ask for. on are the values of --on.
func (m *mandateFlags) request(name string, on []string) (*warrenv1.SetMandateRequest, error) {
	switch {
	case !m.manage && m.anyChanged("tag", "site"):
		return nil, fault.New(fault.Invalid, "--tag and --site go with --manage").Try("--on tag:TAG or --on site:NAME, to give access to machines")
	case len(on) != 1 || !strings.HasPrefix(on[0], "customer:"):
		return nil, fault.New(fault.Invalid, "--manage is for one customer").Try("--on customer:CODE")
	case m.anyChanged("verb", "user", "register", "monitor", "from", "until"):
		return nil, fault.New(fault.Invalid, "a mandate opens no sessions and has no end, so --manage takes only --tag and --site").
			Try("a second warren technicians grant without --manage")
	}
	mandate := &warrenv1.Mandate{Customer: strings.TrimPrefix(on[0], "customer:"), Tags: m.tags, Sites: m.sites}
	return &warrenv1.SetMandateRequest{Technician: name, Mandate: mandate, Withdraw: !m.manage, DryRun: true}, nil
}

// setMandate shows a mandate or its end, asks, and has it signed.
func (a *app) setMandate(ctx context.Context, c *client.Local, flags *mandateFlags, grant *warrenv1.GrantRequest) error {
	req, err := flags.request(grant.GetTechnician(), grant.GetDst())
	if err != nil {
		return err
	}
	r, err := c.Policy.SetMandate(ctx, req)
	if err != nil {
		return err
	}
	name := printable(req.GetTechnician())
	code := r.GetMandate().GetCustomer()
	question := "Make " + name + " the manager of " + code + "?"
	done := name + " manages " + code + "."
	if req.GetWithdraw() {
		question = "End the mandate of " + name + " for " + code + "?"
		done = name + " no longer manages " + code + "."
		a.say("The machines, sources, thresholds and receivers that %s has added stay, and so do their grants.", name)
	} else {
		a.say("As the manager of %s, %s approves, changes and removes its devices, and may assign %s.", code, name, assignableWords(r.GetMandate()))
		a.say("A machine whose invite has another tag or site still needs an admin.")
		a.notes(&warrenv1.ApplyPolicyResponse{Notes: r.GetOpens()})
	}
	if grant.GetDryRun() {
		done = "Nothing was changed."
	} else {
		if err := a.confirm(question); err != nil {
			return err
		}
		req.DryRun = false
		if r, err = c.Policy.SetMandate(ctx, req); err != nil {
			return err
		}
	}
	if a.json {
		// JSON of technicians grant --manage.
		return a.printJSON(struct {
			mandateJSON
			// Manage is false if the mandate is ended.
			Manage bool `json:"manage"`
			// NeedsGrant means that no grant lets them open sessions on the customer's machines.
			NeedsGrant bool     `json:"needs_grant"`
			DryRun     bool     `json:"dry_run"`
			Notes      []string `json:"notes"`
		}{mandateOf(r.GetMandate()), flags.manage, r.GetNeedsGrant(), grant.GetDryRun(), nonNil(r.GetOpens())})
	}
	a.say("%s", done)
	if r.GetNeedsGrant() {
		a.say("A mandate opens no sessions, so %s sees the machines' readings, but their state as \"no access\". To give access: %s technicians grant %s --on customer:%s", name, a.self(), name, code)
	}
	return nil
}

// sayMandates says below the list of technicians what each manager may assign.
func (a *app) sayMandates(technicians []*warrenv1.Technician) {
	for _, t := range technicians {
		for _, m := range t.GetMandates() {
			a.say("%s manages %s, and may assign %s.", printable(t.GetName()), m.GetCustomer(), assignableWords(m))
		}
	}
}
