package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type fieldJSON struct {
	Field  string `json:"field"`
	Before string `json:"before"`
	After  string `json:"after"`
}

type recordChangeJSON struct {
	ID     string      `json:"id"`
	Name   string      `json:"name"`
	Fields []fieldJSON `json:"fields"`
}

// editedJSON keeps the empty Behind for programs that read it.
type editedJSON struct {
	DryRun bool `json:"dry_run"`
	// Revision is 0 if nothing was changed.
	Revision uint64             `json:"revision"`
	Records  []recordChangeJSON `json:"records"`
	// Access says in sentences who gains or loses access.
	Access []string `json:"access"`
	// Allowed and `denied` are as in [policy diff](#policy-diff).
	Allowed []changeJSON `json:"allowed"`
	Denied  []changeJSON `json:"denied"`
	// Behind is always empty.
	Behind []string `json:"behind"`
	// StoppedJobs lists the jobs that a change of customer stops.
	StoppedJobs []stoppedJobJSON `json:"stopped_jobs,omitempty"`
	// MovedStores lists the stores whose backups a change of customer takes along.
	MovedStores []movedStoreJSON `json:"moved_stores,omitempty"`
	// Keys has a sentence for each [machine with keys](policy.md#machines-that-hold-keys) whose new name a
	// grant has.
	Keys []string `json:"keys,omitempty"`
}

func newDeviceSet(a *app) *cobra.Command {
	var name, site, customer, owner string
	var tags []string
	var undo, dry, gateway bool
	cmd := &cobra.Command{
		Use:   "set SELECTOR...",
		Short: "Change a machine's name, tags, site, customer or owner",
		Long: `Change the name, tags, site, customer or owner of one or more machines. The
command shows the changes and who gains or loses access because of them, then
asks. The machines keep their keys, addresses, and all sessions that are still
allowed.

SELECTOR is a device, tag:T, site:S, customer:C, a saved search or a CEL
expression. Several of them add up.

If you move all gateways of a site to a new one, its routes and hosts move with
them: the site is renamed.

A machine that gets another customer leaves its history behind, and jobs that
named the old customer or one of its sites stop on it. The preview lists them.

An empty value removes the old one: --site "". --undo reverts the last change of
each machine; a second --undo restores it. Only admins can change machines.`,
		Example: `  warren device set web-1 web-2 --tag +prod,-staging
  warren device set box-7 --name till-3 --site Zürich
  warren device set site:Bern --customer acme
  warren device set box-1 --gateway --site Paris
  warren device set web-1 --undo`,
		Args:              upTo(math.MaxInt, "DEVICE"),
		ValidArgsFunction: a.completeSelector,
		RunE: func(cmd *cobra.Command, args []string) error {
			given := func(flag string, value *string) *string {
				if !cmd.Flags().Changed(flag) {
					return nil
				}
				return value
			}
			edit := &warrenv1.RecordEdit{
				Devices: args, Undo: undo, Name: given("name", &name),
				Site: given("site", &site), Customer: given("customer", &customer), Owner: given("owner", &owner),
			}
			if cmd.Flags().Changed("gateway") {
				edit.Gateway = &gateway
			}
			var err error
			if edit.AddTags, edit.RemoveTags, err = tagEdits(tags); err != nil {
				return err
			}
			return a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
				return a.setDevices(ctx, c, edit, dry)
			})(cmd, args)
		},
	}
	f := cmd.Flags()
	f.StringVar(&name, "name", "", "new name, for a single machine")
	f.StringSliceVar(&tags, "tag", nil, "tags to add (+A) and to remove (-B)")
	f.StringVar(&site, "site", "", "where the machine is")
	f.StringVar(&customer, "customer", "", "customer the machine belongs to")
	f.StringVar(&owner, "owner", "", "person the machine belongs to")
	f.BoolVar(&gateway, "gateway", false, "make it a gateway of its site; --gateway=false ends that")
	f.BoolVar(&undo, "undo", false, "revert the last change of each machine")
	f.BoolVar(&dry, "dry-run", false, "show what would change, change nothing")
	return cmd
}

// tagEdits parts "+a" from "-b".
func tagEdits(words []string) (add, remove []string, err error) {
	for _, w := range words {
		w = strings.TrimSpace(w)
		tag := strings.TrimPrefix(w[min(1, len(w)):], "tag:")
		switch {
		case strings.HasPrefix(w, "+") && tag != "":
			add = append(add, tag)
		case strings.HasPrefix(w, "-") && tag != "":
			remove = append(remove, tag)
		default:
			return nil, nil, fault.New(fault.Invalid, "--tag %q neither adds nor removes a tag", w).Try("--tag +%s or --tag -%[1]s", strings.ToLower(w))
		}
	}
	return add, remove, nil
}

// setDevices shows what an edit does, asks, and has it signed.
func (a *app) setDevices(ctx context.Context, c *client.Local, edit *warrenv1.RecordEdit, dry bool) error {
	p, err := c.Records.Preview(ctx, &warrenv1.PreviewRecordsRequest{Edit: edit})
	if err != nil {
		return err
	}
	effect := p.GetEffect()
	revision := uint64(0)
	if !a.json {
		a.printEffect(a.err, effect)
	}
	a.sayCustomersOf(ctx, c, mapped(effect.GetRecords(), (*warrenv1.RecordChange).GetId)...)
	stopped := a.previewMove(ctx, c, effect)
	movedStores := a.previewMovedStores(ctx, c, effect)
	a.warnOfSpelling(ctx, c, effect, "site", edit.GetSite())
	a.warnOfSpelling(ctx, c, effect, "customer", edit.GetCustomer())
	a.sayLeftOut(ctx, c, edit.GetDevices())
	if edit.GetGateway() && edit.Site == nil {
		a.sayWithoutSite(ctx, c, edit.GetDevices())
	}
	if n := len(effect.GetRecords()); n > 0 && !dry {
		if err := a.confirmAsManager(ctx, c, fmt.Sprintf("Change %s?", count(uint64(n), "record"))); err != nil {
			return err
		}
		r, err := c.Records.Change(ctx, &warrenv1.ChangeRecordsRequest{Edit: edit, Shown: p.GetShown()})
		if err != nil {
			return err
		}
		effect = r.GetEffect()
		revision = r.GetRevision()
		if !a.json {
			a.say("Changed.")
		}
	}
	if a.json {
		out := editedOf(effect, revision, dry)
		out.StoppedJobs = stopped
		out.MovedStores = movedStores
		// JSON of device set.
		return a.printJSON(out)
	}
	return nil
}

// sayWithoutSite tells what the site of a gateway that has none will be called. It only
// adds to the preview, so an error is not worth a word.
func (a *app) sayWithoutSite(ctx context.Context, c *client.Local, selector []string) {
	found, _ := c.Search.Search(ctx, &fleetv1.SearchRequest{Selector: selector, RecordsOnly: true, MembersOnly: true})
	for _, hit := range found.GetHits() {
		if r := hit.GetRecord(); r.GetSite() == "" {
			a.say("%s has no site: its site will be named after the machine unless you give --site.", printable(r.GetName()))
		}
	}
}

// warnOfSpelling tells when other machines keep a site or customer that differs from
// value only in case. It only adds to the preview, so an error is not worth a word.
func (a *app) warnOfSpelling(ctx context.Context, c *client.Local, e *warrenv1.RecordEffect, field, value string) {
	if value = strings.TrimSpace(value); value == "" {
		return
	}
	leaving := map[string]uint32{}
	for _, r := range e.GetRecords() {
		for _, f := range r.GetFields() {
			if f.GetField() == field {
				leaving[f.GetBefore()]++
			}
		}
	}
	for _, group := range countedBy(ctx, c, field).GetCounts() {
		if other := group.GetValue(); other != value && strings.EqualFold(other, value) && group.GetCount() > leaving[other] {
			a.say("warning: there is already a %s %q, and %q counts as a different one; try: --%[1]s %[2]q", field, other, value)
		}
	}
}

func editedOf(e *warrenv1.RecordEffect, revision uint64, dry bool) editedJSON {
	out := editedJSON{
		DryRun: dry, Revision: revision, Records: []recordChangeJSON{}, Access: []string{},
		Allowed: changesOf(e.GetAllowed()), Denied: changesOf(e.GetDenied()), Behind: []string{},
		Keys: mapped(e.GetKeys(), (*warrenv1.HandedKeys).GetText),
	}
	for _, r := range e.GetRecords() {
		one := recordChangeJSON{ID: r.GetId(), Name: r.GetName(), Fields: []fieldJSON{}}
		for _, f := range r.GetFields() {
			one.Fields = append(one.Fields, fieldJSON{f.GetField(), f.GetBefore(), f.GetAfter()})
		}
		out.Records = append(out.Records, one)
	}
	for _, c := range e.GetAccess() {
		out.Access = append(out.Access, c.GetText())
	}
	return out
}

func (a *app) printEffect(w io.Writer, e *warrenv1.RecordEffect) {
	if len(e.GetRecords()) == 0 {
		fmt.Fprintln(w, "Nothing to change: the machines already have these settings.")
		return
	}
	var rows [][]string
	for _, r := range e.GetRecords() {
		for _, f := range r.GetFields() {
			rows = append(rows, []string{r.GetName(), f.GetField(), dash(f.GetBefore()) + " -> " + dash(f.GetAfter())})
		}
	}
	_ = writeLines(w, layOut(rows, columns(w)))
	if len(e.GetAccess()) == 0 {
		fmt.Fprintln(w, "Nobody gains or loses access.")
	}
	for _, c := range e.GetAccess() {
		fmt.Fprintln(w, printable(c.GetText()))
	}
	for _, keys := range e.GetKeys() {
		fmt.Fprintf(w, "warning: a grant has the new name, so %s\n", printable(keys.GetText()))
	}
}
