package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

type patchesJSON struct {
	Machines []machinePatchesJSON `json:"machines"`
	// Updates is filled only with `--by update`. It lacks those beyond a machine's first 500, which the
	// machine's `unlisted` counts.
	Updates []patchJSON `json:"updates"`
	// NoAccess counts the machines that were left out because you may not read them.
	NoAccess uint32 `json:"no_access"`
	// Undecided counts the machines that were left out because a field of the search is unknown for them.
	Undecided uint32 `json:"undecided"`
	// Programs has the outdated [Windows programs](patches.md#windows-programs), and is filled only with
	// `--by update`.
	Programs []programJSON `json:"programs"`
}

// machinePatchesJSON has null for what is unknown.
type machinePatchesJSON struct {
	Device string `json:"device"`
	ID     string `json:"id"`
	State  string `json:"state"`
	OS     string `json:"os"`
	// Pending includes `security`. Both are null where they are unknown.
	Pending  *uint32 `json:"pending"`
	Security *uint32 `json:"security"`
	// Unknown says why `pending` is unknown.
	Unknown string `json:"unknown"`
	// Checked is when `stalest_source` was fetched.
	Checked string `json:"checked"`
	// Stale means that the package lists are more than a week old.
	Stale bool `json:"stale"`
	// RebootRequired is null where it is unknown.
	RebootRequired *bool  `json:"reboot_required"`
	LastSeen       string `json:"last_seen"`
	Unlisted       uint32 `json:"unlisted"`
	// SecurityReason says why `security` alone is unknown.
	SecurityReason string `json:"security_unknown"`
	StalestSource  string `json:"stalest_source"`
	// OldKernels is how many kernels `patches apply --remove-old-kernels` would remove.
	OldKernels uint32 `json:"old_kernels"`
	// HeldSecurity names the packages whose security updates are [held
	// back](patches.md#security-updates-that-are-held-back).
	HeldSecurity []string `json:"held_security"`
	Customer     string   `json:"customer,omitempty"`

	// Programs is there only for a Windows machine.
	Programs *machineProgramsJSON `json:"programs,omitempty"`
}

type patchJSON struct {
	Package   string `json:"package"`
	Available string `json:"available"`
	Security  bool   `json:"security"`
	// Urgency is `critical`, `high`, `medium`, `low` or empty.
	Urgency   string   `json:"urgency"`
	Installed []string `json:"installed"`
	Devices   []string `json:"devices"`
	// Customers has the codes of the customers on whose machines the update waits.
	Customers []string `json:"customers,omitempty"`
}

func newPatches(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "patches [SELECTOR...]",
		Short: "Show which updates are waiting, and apply them",
		Long: `Show which updates are waiting on which machines. The figures come from each
machine's own package lists; CHECKED says when it last fetched the stalest of
them. On Windows they come from the last search of Windows Update. A ? is
unknown, and NOTE says why. PROGRAMS counts the outdated programs that winget and
Chocolatey find on a Windows machine, and --by update lists them.

SELECTOR is a device, tag:T, site:S, customer:C, a saved search or an expression.
Without one, every machine that you have access to is shown. --customer narrows
either to one customer's machines.`,
		Example: `  warren patches
  warren patches tag:server --by update
  warren patches tag:server --customer acme
  warren patches apply tag:server --security
  warren patches vulnerabilities --exploited`,
		ValidArgsFunction: a.completeSelector,
		Args:              cobra.ArbitraryArgs,
	}
	flags := a.addPendingFlags(cmd)
	a.completeFlag(cmd, "by", oneOf("machine", "update"))
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		return a.listPending(ctx, c, args, flags)
	})
	cmd.AddCommand(newPatchesApply(a), newPatchesUndo(a), newPatchesLog(a), newPatchesVulnerabilities(a), newPatchesAccept(a), newPatchesFeeds(a))
	return cmd
}

// pendingFlags holds the flags of warren patches.
type pendingFlags struct {
	by       string
	customer *customerFilter
}

func (a *app) addPendingFlags(cmd *cobra.Command) *pendingFlags {
	flags := &pendingFlags{customer: a.addCustomerFilter(cmd, "machines")}
	cmd.Flags().StringVar(&flags.by, "by", "machine", "one row for each machine, or for each update")
	return flags
}

func (a *app) listPending(ctx context.Context, c *client.Local, args []string, flags *pendingFlags) error {
	by := flags.by
	if by != "machine" && by != "update" {
		return fault.New(fault.Invalid, "updates cannot be listed by %q", by).Try("--by machine, or --by update")
	}
	view, err := flags.customer.resolve(ctx, c)
	if err != nil {
		return err
	}
	r, err := c.Patches.Pending(ctx, &jobv1.PendingPatchesRequest{Selector: args, Updates: by == "update", Customer: view.code})
	if err != nil {
		return err
	}
	a.warnOfQueries(args...)
	switch {
	case a.json:
		// JSON of patches: If a device or a saved search is named `vulnerabilities`, `feeds` or `accept`,
		// then `patches` with that word prints this too, and not what the subcommand does.
		return a.printJSON(patchesOf(r))
	case len(r.GetMachines()) == 0:
	case by == "machine":
		err = a.printPatchesByMachine(view, r)
	case len(r.GetUpdates())+len(r.GetPrograms()) > 0:
		err = a.printPatchesByUpdate(view, r)
	}
	a.sumUpPatches(r)
	return err
}

// listIfSelector runs warren patches in place of one of its newer subcommands, and reports that it did, if a
// device or a saved search has the subcommand's name and the command line is one of warren patches. So such a
// name selects what it did before there was the subcommand. instead says how to reach the subcommand.
func (a *app) listIfSelector(ctx context.Context, c *client.Local, cmd *cobra.Command, args []string, flags *pendingFlags, instead string) (bool, error) {
	hasOwnFlag := flags.by == "cve"
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		hasOwnFlag = hasOwnFlag || f.Changed && f.Name != "by" && f.Name != "customer"
	})
	if hasOwnFlag {
		return false, nil
	}
	if _, err := c.Search.Search(ctx, &fleetv1.SearchRequest{Selector: []string{cmd.Name()}, RecordsOnly: true, MembersOnly: true}); err != nil {
		return false, nil // nothing has the name, or the subcommand meets the same error
	}

	a.say("A device or a saved search is called %s, so these are its updates. For the subcommand: %s patches %s", cmd.Name(), a.self(), instead)
	return true, a.listPending(ctx, c, append([]string{cmd.Name()}, args...), flags)
}

func patchesOf(r *jobv1.PendingPatches) patchesJSON {
	out := patchesJSON{Machines: []machinePatchesJSON{}, Updates: []patchJSON{}, NoAccess: r.GetNoAccess(), Undecided: r.GetUndecided(), Programs: programsOf(r)}
	for _, m := range r.GetMachines() {
		j := machinePatchesJSON{
			Device: m.GetRecord().GetName(), ID: m.GetRecord().GetId(), State: m.GetRecord().GetState(), OS: m.GetOs(), Unknown: m.GetUnknown(),
			Checked: stamp(millis(m.GetListsTime())), Stale: m.GetStale(), RebootRequired: m.RebootRequired, LastSeen: stamp(millis(m.GetLastSeen())),
			Unlisted: m.GetUnlisted(), SecurityReason: m.GetSecurityReason(), StalestSource: m.GetStalestSource(), OldKernels: m.GetOldKernels(),
			HeldSecurity: nonNil(m.GetHeldSecurity()), Customer: m.GetRecord().GetCustomer(), Programs: machineProgramsOf(m.GetPrograms()),
		}
		if m.GetUnknown() == "" {
			j.Pending = new(m.GetPending())
		}
		if m.GetUnknown() == "" && !m.GetSecurityUnknown() {
			j.Security = new(m.GetSecurity())
		}
		out.Machines = append(out.Machines, j)
	}
	customers := customersByUpdate(r, r.GetUpdates())
	for i, p := range r.GetUpdates() {
		out.Updates = append(out.Updates, patchJSON{p.GetName(), p.GetAvailable(), p.GetSecurity(), p.GetUrgency(), nonNil(p.GetInstalled()), nonNil(p.GetDevices()), customers[i]})
	}
	return out
}

// customersByMachine returns, for each machine, the code of its customer if it has one.
func customersByMachine(r *jobv1.PendingPatches) [][]string {
	return mapped(r.GetMachines(), func(m *jobv1.MachinePatches) []string { return customerCodes(m.GetRecord().GetCustomer()) })
}

// customersByUpdate returns, for each update, the codes of the customers on whose machines it waits.
func customersByUpdate(r *jobv1.PendingPatches, updates []*jobv1.Patch) [][]string {
	labelByName := map[string]string{}
	for _, m := range r.GetMachines() {
		labelByName[m.GetRecord().GetName()] = m.GetRecord().GetCustomer()
	}
	return mapped(updates, func(p *jobv1.Patch) []string {
		return customerCodes(mapped(p.GetDevices(), func(name string) string { return labelByName[name] })...)
	})
}

func machinePatchRows(r *jobv1.PendingPatches) (rows [][]string) {
	for _, m := range r.GetMachines() {
		known := m.GetUnknown() == ""
		rows = append(rows, []string{
			m.GetRecord().GetName(), m.GetRecord().GetState(),
			cmp.Or(onlyIf(known && !m.GetSecurityUnknown(), fmt.Sprint(m.GetSecurity())), "?"),
			cmp.Or(onlyIf(known, fmt.Sprint(m.GetPending()-min(m.GetPending(), m.GetSecurity()))), "?"),
			clock(millis(m.GetListsTime())), commas(onlyIf(m.GetRebootRequired(), "reboot required"), onlyIf(m.GetStale(), "old lists"),
				m.GetUnknown(), m.GetSecurityReason(), onlyIf(m.GetOldKernels() > 0, count(uint64(m.GetOldKernels()), "old kernel")),
				onlyIf(len(m.GetHeldSecurity()) > 0, "security updates held back for "+some(m.GetHeldSecurity(), 0))),
		})
	}
	return rows
}

func patchRows(updates []*jobv1.Patch) (rows [][]string) {
	for _, p := range updates {
		rows = append(rows, []string{p.GetName(), strings.Join(p.GetInstalled(), ", "), p.GetAvailable(), onlyIf(p.GetSecurity(), "yes"), p.GetUrgency(), firstNames(p.GetDevices())})
	}
	return rows
}

// sumUpPatches says above all what the table cannot vouch for.
func (a *app) sumUpPatches(r *jobv1.PendingPatches) {
	type machine = *jobv1.MachinePatches
	tell := func(format string, holds func(machine) bool) {
		var n uint64
		for _, m := range r.GetMachines() {
			if holds(m) {
				n++
			}
		}
		if n > 0 {
			a.say(format, count(n, "machine"))
		}
	}
	if len(r.GetMachines()) == 0 {
		a.say("No managed machine matches.")
	}
	tell("Security updates are waiting on %s.", func(m machine) bool { return m.GetSecurity() > 0 })
	tell("Security updates are held back on %s, by a hold, a lock or a dependency, and are not counted.", func(m machine) bool { return len(m.GetHeldSecurity()) > 0 })
	tell("No update is waiting on %s.", func(m machine) bool {
		nothingPending := m.GetUnknown() == "" && m.GetPending() == 0
		isKnown := !m.GetStale() && !m.GetSecurityUnknown()
		return nothingPending && isKnown && len(m.GetHeldSecurity()) == 0
	})
	tell("The updates of %s are unknown.", func(m machine) bool { return m.GetUnknown() != "" })
	tell("The package lists of %s are more than a week old, so more may be waiting.", machine.GetStale)
	tell("The security updates of %s are unknown.", machine.GetSecurityUnknown)
	tell("Old kernels pile up on %s; try: warren patches apply SELECTOR --remove-old-kernels", func(m machine) bool { return m.GetOldKernels() > 0 })
	tell("Programs are outdated on %s; try: warren patches apply SELECTOR --programs", func(m machine) bool { return m.GetPrograms().GetOutdated() > 0 })
	tell("The outdated programs of %s are unknown.", func(m machine) bool { return m.GetPrograms().GetUnknown() != "" })
	tell("Only the first 500 updates of %s are listed.", func(m machine) bool { return m.GetUnlisted() > 0 })
	if n := r.GetNoAccess(); n > 0 {
		a.say("Left out for lack of access: %s.", count(uint64(n), "machine"))
	}
	if n := r.GetUndecided(); n > 0 {
		a.say("Left out %s for which a field of the search is unknown.", count(uint64(n), "machine"))
	}
}
