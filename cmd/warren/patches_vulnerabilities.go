package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

// notChecked goes with every answer about vulnerabilities.
const notChecked = "Containers, firmware and Windows programs are not checked, and neither are snaps and Flatpaks."

// vulnerabilityFlags holds the flags of warren patches vulnerabilities.
type vulnerabilityFlags struct {
	*pendingFlags
	filter fleetv1.VulnerabilityFilter
	format string
}

func newPatchesVulnerabilities(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "vulnerabilities [SELECTOR...]",
		Short: "Show which machines have known vulnerabilities",
		Long: `Compare the machines' packages with the advisories of Debian, Ubuntu and
AlmaLinux, and their builds of Windows with Microsoft's. What attackers are known
to exploit comes first. Where a count is ? or "at least", NOTE says why. It needs
the feeds of "warren patches feeds".

` + notChecked + `

OPEN also counts the findings that wait for a reboot, are held back or need
Ubuntu Pro. Those that are accepted or unimportant, or that have no fix and are
not exploited, are shown only with --all.`,
		Example: `  warren patches vulnerabilities
  warren patches vulnerabilities tag:server --exploited
  warren patches vulnerabilities --cve CVE-2024-6387
  warren patches vulnerabilities --customer acme --by cve --format csv > acme.csv`,
		ValidArgsFunction: a.completeSelector,
		Args:              cobra.ArbitraryArgs,
	}

	flags := &vulnerabilityFlags{pendingFlags: a.addPendingFlags(cmd)}
	f := cmd.Flags()
	f.Lookup("by").Usage = "one row for each machine, or for each cve; with --cve or --exploited the default is cve"
	a.addCVEFlag(cmd, "only the vulnerability with this `ID`")
	f.BoolVar(&flags.filter.Exploited, "exploited", false, "only those that are known to be exploited")
	f.BoolVar(&flags.filter.All, "all", false, "also those that are accepted, unimportant or without a fix")
	f.StringVar(&flags.format, "format", "table", "table, or csv for a spreadsheet")
	a.completeFlag(cmd, "by", oneOf("machine", "cve"))
	a.completeFlag(cmd, "format", oneOf("table", "csv"))

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if listed, err := a.listIfSelector(ctx, c, cmd, args, flags.pendingFlags, "vulnerabilities --format table"); listed {
			return err
		}
		if err := flags.check(cmd, a.json); err != nil {
			return err
		}
		err := a.listVulnerabilities(ctx, c, args, flags)
		if len(args) == 1 && strings.HasPrefix(strings.ToUpper(args[0]), "CVE-") && fault.KindOf(err) == fault.NotFound {
			return fault.New(fault.NotFound, "no device is called %.40q", args[0]).Try("--cve %.40s", args[0])
		}
		return err
	})
	return cmd
}

// check refuses what does not fit together, and chooses the rows unless --by does.
func (f *vulnerabilityFlags) check(cmd *cobra.Command, json bool) error {
	if !cmd.Flags().Changed("by") && (cmd.Flags().Changed("cve") || f.filter.GetExploited()) {
		f.by = "cve"
	}

	switch {
	case f.by != "machine" && f.by != "cve":
		return badFlag("by", f.by, "machine or cve").Try("--by cve")
	case f.format != "table" && f.format != "csv":
		return badFlag("format", f.format, "table or csv").Try("--format csv")
	case f.format == "csv" && json:
		return fault.New(fault.Invalid, "--format csv and --json are two formats").Try("one of them")
	}
	return readCVEFlag(cmd, &f.filter)
}

func (a *app) addCVEFlag(cmd *cobra.Command, usage string) {
	cmd.Flags().StringArray("cve", nil, usage)
	a.completeFlag(cmd, "cve", oneOf())
}

// readCVEFlag puts --cve into a filter. It refuses an empty ID, as from a variable that is not set, which
// would select every vulnerability.
func readCVEFlag(cmd *cobra.Command, filter *fleetv1.VulnerabilityFilter) error {
	if !cmd.Flags().Changed("cve") {
		return nil
	}

	ids, _ := cmd.Flags().GetStringArray("cve") // addCVEFlag has added it
	switch {
	case len(ids) > 1:
		return fault.New(fault.Invalid, "--cve takes one ID").Try("the command once for each")
	case len(ids) == 0 || ids[0] == "":
		return fault.New(fault.Invalid, "--cve is empty").Try("an ID such as CVE-2023-4911, or leave the flag out")
	}
	filter.Cve = ids[0]
	return nil
}

func (a *app) listVulnerabilities(ctx context.Context, c *client.Local, selector []string, flags *vulnerabilityFlags) error {
	view, err := flags.customer.resolve(ctx, c)
	if err != nil {
		return err
	}

	flags.filter.CountsOnly = flags.by == "machine" && !a.json
	query := &jobv1.VulnerabilityQuery{Selector: selector, Customer: view.code, Filter: &flags.filter, CsvBy: onlyIf(flags.format == "csv", flags.by)}
	found, err := c.Patches.Vulnerabilities(ctx, query)
	if err != nil {
		return err
	}
	a.warnOfQueries(selector...)

	report := found.GetReport()
	switch {
	case a.json:
		// JSON of patches vulnerabilities: What is [unknown](vulnerabilities.md#unknown) is null.
		return a.printJSON(vulnerabilitiesOf(found))
	case flags.format == "csv":
		_, err = a.out.Write(found.GetCsv())
	case flags.by == "machine" && len(report.GetMachines()) > 0:
		customers := mapped(report.GetMachines(), func(m *fleetv1.MachineVulnerabilities) []string { return customerCodes(m.GetCustomer()) })
		rows := mapped(report.GetMachines(), machineVulnerabilityRow)
		err = a.tableWithCustomers(view, []string{"NAME", "EXPLOITED", "FIXABLE", "OPEN", "SUPPORT", "NOTE"}, dashed(rows), customers)
	case len(report.GetFindings()) > 0:
		err = a.printVulnerabilityFindings(view, report)
	}

	a.sumUpVulnerabilities(found, flags)
	return err
}

func machineVulnerabilityRow(m *fleetv1.MachineVulnerabilities) []string {
	number := func(name string, n *uint32) string {
		if n == nil {
			return "?"
		}
		return onlyIf(slices.Contains(m.GetAtLeast(), name), "at least ") + fmt.Sprint(*n)
	}

	support := m.GetSupport()
	if support == "ending" || support == "ended" {
		support += " " + utcDate(m.GetSupportEnds())
	}
	isNamed := func(name string) bool {
		return slices.Contains(m.GetUncheckedWithAdvisories(), name) && strings.Contains(m.GetUnknown(), name)
	}
	others := slices.DeleteFunc(slices.Clone(m.GetUncheckedPackages()), isNamed)
	note := m.GetUnknown()
	if len(others) > 0 {
		note += onlyIf(note != "", "; also ") + "not checked: " + firstNames(others)
	}
	return []string{m.GetDevice(), number("exploited", m.Exploited), number("fixable", m.Fixable), number("open", m.Open), support, note}
}

// utcDate formats a day that is given in Unix milliseconds. It is empty for 0.
func utcDate(milliseconds int64) string {
	return onlyIf(milliseconds != 0, time.UnixMilli(milliseconds).UTC().Format(time.DateOnly))
}

// firstNames lists three names, and counts the others.
func firstNames(names []string) string {
	const named = 3
	if len(names) <= named {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:named], ", "), len(names)-named)
}

func (a *app) printVulnerabilityFindings(view customerView, report *fleetv1.VulnerabilityReport) error {
	var rows, customers [][]string
	for _, f := range report.GetFindings() {
		exploited := "?"
		if f.Exploited != nil {
			exploited = cmp.Or(onlyIf(f.GetExploited(), "yes"), "no")
		}
		state := f.GetState() + onlyIf(f.GetAcceptedUntil() != 0, fmt.Sprintf(" until %s by %s: %s", clock(millis(f.GetAcceptedUntil())), f.GetAcceptedBy(), f.GetAcceptedReason()))
		devices := ofMachines(report, f, (*fleetv1.MachineVulnerabilities).GetDevice)
		rows = append(rows, []string{f.GetCve(), exploited, f.GetUrgency(), f.GetSource(), f.GetInstalled(), f.GetFixed(), state, firstNames(devices)})
		customers = append(customers, customerCodes(ofMachines(report, f, (*fleetv1.MachineVulnerabilities).GetCustomer)...))
	}
	return a.tableWithCustomers(view, []string{"CVE", "EXPLOITED", "URGENCY", "SOURCE", "INSTALLED", "FIXED", "STATE", "MACHINES"}, dashed(rows), customers)
}

// ofMachines returns one field of each machine that has a finding.
func ofMachines(report *fleetv1.VulnerabilityReport, f *fleetv1.VulnerabilityFinding, field func(*fleetv1.MachineVulnerabilities) string) []string {
	return mapped(f.GetMachines(), func(position uint32) string { return field(report.GetMachines()[position]) })
}

// sumUpVulnerabilities says above all what the table cannot vouch for.
func (a *app) sumUpVulnerabilities(found *jobv1.KnownVulnerabilities, flags *vulnerabilityFlags) {
	type machine = *fleetv1.MachineVulnerabilities
	report := found.GetReport()
	tell := func(format string, holds func(machine) bool) {
		var n uint64
		for _, m := range report.GetMachines() {
			if holds(m) {
				n++
			}
		}
		if n > 0 {
			a.say(format, count(n, "machine"))
		}
	}

	if len(report.GetMachines()) == 0 {
		a.say("No managed machine matches.")
	}
	tell("Vulnerabilities that are known to be exploited are open on %s; try: "+strings.ReplaceAll(a.self(), "%", "%%")+" patches apply SELECTOR --exploited", func(m machine) bool { return m.GetExploited() > 0 })
	isFiltered := flags.filter.GetCve() != "" || flags.filter.GetExploited()
	if flags.filter.GetCve() == "" || report.GetHidden() == 0 { // else this would sound as if no machine had the CVE
		tell(cmp.Or(onlyIf(isFiltered, "None of these is open on %s."), "No known vulnerability is open on %s."), func(m machine) bool { return m.Open != nil && m.GetOpen() == 0 })
	}
	tell("More may be open on %s"+onlyIf(flags.by == "cve", "; --by machine says why")+".", func(m machine) bool { return m.GetUnknown() != "" })
	tell("Some packages of %s are not the distribution's, and are not checked.", func(m machine) bool { return len(m.GetUncheckedPackages()) > 0 })
	tell("AlmaLinux announces only vulnerabilities that have a fix, so others are missing on %s.", func(m machine) bool { return m.GetFeed() == "almalinux" && m.GetCompared() })

	if n := report.GetHidden(); n > 0 {
		a.say("Not shown, as accepted, unimportant or without a fix: %s. --all shows them.", count(uint64(n), "finding"))
	}
	if report.GetCveUnlisted() && slices.ContainsFunc(report.GetMachines(), machine.GetCompared) {
		a.say("The feeds of these machines do not mention %s. Check the ID; a new one takes a day or more to get there.", printable(flags.filter.GetCve()))
	}
	a.sayFeedProblems(report.GetFeeds())
	if n := found.GetNoAccess(); n > 0 {
		a.say("Left out for lack of access: %s.", count(uint64(n), "machine"))
	}
	if n := found.GetUndecided(); n > 0 {
		a.say("Left out %s for which a field of the search is unknown.", count(uint64(n), "machine"))
	}
	a.say(notChecked)
}
