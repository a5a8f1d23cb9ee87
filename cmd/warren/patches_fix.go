package main

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

// addFixFlags adds the flags by which warren patches apply chooses its machines and packages from findings.
func (a *app) addFixFlags(cmd *cobra.Command) *fleetv1.VulnerabilityFilter {
	filter := &fleetv1.VulnerabilityFilter{}
	a.addCVEFlag(cmd, "only the machines and packages that have the vulnerability with this `ID`")
	cmd.Flags().BoolVar(&filter.Exploited, "exploited", false, "only the machines and packages with vulnerabilities that are known to be exploited")
	return filter
}

// fixVulnerabilities starts the jobs that close the findings on a selector's machines: one for Linux, and one
// for Windows. work has the options that both get.
func (a *app) fixVulnerabilities(cmd *cobra.Command, selector []string, filter *fleetv1.VulnerabilityFilter, work *jobv1.Work, flags *actFlags) error {
	if err := cmp.Or(checkFixFlags(cmd), readCVEFlag(cmd, filter)); err != nil {
		return err
	}

	var plan *jobv1.FixPlan
	var before *jobv1.KnownVulnerabilities
	err := a.asking(func(ctx context.Context, c *client.Local, _ []string) (err error) {
		query := &jobv1.VulnerabilityQuery{Selector: selector, Filter: filter}
		if plan, err = c.Patches.PlanFix(ctx, query); len(plan.GetJobs()) > 0 {
			before, err = c.Patches.Vulnerabilities(ctx, query)
		}
		return err
	})(cmd, nil)
	if err != nil {
		return err
	}

	a.warnOfQueries(selector...)
	a.sayUnfixed(plan)
	if len(plan.GetJobs()) == 0 {
		return a.explainNoFix(plan, filter)
	}

	var failure error
	var results []*jobv1.Result
	for i, job := range plan.GetJobs() {
		a.sayFixJob(job)
		action := &jobv1.Action{Name: job.GetAction().GetName(), Args: job.GetAction().GetArgs(), Options: maps.Clone(work.GetAction().GetOptions())}
		maps.Copy(action.Options, job.GetAction().GetOptions())

		jobFlags := *flags
		jobFlags.observe = func(ofJob []*jobv1.Result) { results = append(results, ofJob...) }
		jobFlags.reason = cmp.Or(flags.reason, "fixes "+firstNames(job.GetCves()))
		if i > 0 && flags.name != "" {
			jobFlags.name += "-windows"
		}

		// A failure on some Linux machines is no reason to leave Windows open, but a job that was not confirmed is.
		err := a.act(cmd, job.GetSelector(), &jobv1.Work{What: &jobv1.Work_Action{Action: action}}, &jobFlags)
		failure = cmp.Or(failure, err)
		if cmd.Context().Err() != nil || err != nil && fault.KindOf(err) == fault.Invalid {
			break
		}
	}
	return cmp.Or(failure, a.explainMissedFixes(before.GetReport(), results))
}

// explainMissedFixes fails if a job has succeeded on a machine without installing the fix.
func (a *app) explainMissedFixes(before *fleetv1.VulnerabilityReport, results []*jobv1.Result) error {
	missed := client.MissedFixes(before, results)
	if len(missed) == 0 {
		return nil
	}

	for _, fix := range missed {
		a.say("%s is fixed in version %s, which the job did not install on %s.", printable(fix.CVE), printable(fix.Fixed), printable(firstNames(fix.Devices)))
	}
	return fault.New(fault.Conflict, "a published fix was not installed; it may be there already, a mirror can be days behind, and Ubuntu offers a new kernel series weeks after it lists it").
		Try("warren patches vulnerabilities in a few minutes, on Windows after a reboot; then check the machine's package sources, or install the later kernel series with warren software install")
}

func checkFixFlags(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	switch {
	case given("continuous") || given("every"):
		return fault.New(fault.Invalid, "--cve and --exploited choose machines and packages once, so they do not go with --continuous or --every").
			Try("--security for a standing rule")
	case given("package") || given("security") || given("programs"):
		return fault.New(fault.Invalid, "--cve and --exploited choose the packages, so they do not go with --package, --security or --programs").
			Try("again without them")
	}
	return nil
}

func (a *app) sayFixJob(job *jobv1.FixJob) {
	what := "install all security updates of Windows"
	if packages := job.GetAction().GetArgs(); len(packages) > 0 {
		what = "update " + firstNames(packages)
	}
	a.say("To close %s: %s on %s (%s).", printable(firstNames(job.GetCves())), printable(what), count(uint64(len(job.GetDevices())), "machine"), printable(firstNames(job.GetDevices())))
}

func (a *app) sayUnfixed(plan *jobv1.FixPlan) {
	reasons := map[string]string{
		"reboot":         "The fixed kernel is installed, and needs a reboot",
		"held":           "The package manager holds the update back",
		"subscription":   "Only Ubuntu Pro has the fix, which --security installs where it is attached",
		"no-fix":         "A finding has no fix yet",
		"unimportant":    "The distribution calls it unimportant, so it is left as it is",
		"accepted":       "The risk is accepted, so it is left as it is",
		"no-metapackage": "No installed package brings a new kernel, so install one such as linux-image-amd64",
		"unknown":        "It is unknown whether they are affected, and warren patches vulnerabilities says why",
	}
	for _, unfixed := range plan.GetUnfixed() {
		a.say("%s: %s.", cmp.Or(reasons[unfixed.GetWhy()], "No job closes it"), printable(firstNames(unfixed.GetDevices())))
	}
	if n := plan.GetNoAccess(); n > 0 {
		a.say("Left out for lack of access: %s.", count(uint64(n), "machine"))
	}
}

// explainNoFix succeeds only if it is known that nothing is open.
func (a *app) explainNoFix(plan *jobv1.FixPlan, filter *fleetv1.VulnerabilityFilter) error {
	reasons := mapped(plan.GetUnfixed(), (*jobv1.UnfixedMachines).GetWhy)
	isOpen := func(why string) bool { return !slices.Contains([]string{"accepted", "unimportant", "unknown"}, why) }
	switch {
	case slices.ContainsFunc(reasons, isOpen):
		return fault.New(fault.Conflict, "no update can close what is open, so no job was started").Try("what is said above, or warren patches accept")
	case slices.Contains(reasons, "unknown"):
		return fault.New(fault.Unavailable, "no machine is known to be affected, but not all could be checked, so no job was started").Try("warren patches vulnerabilities")
	case plan.GetNoAccess() > 0:
		return fault.New(fault.Denied, "no machine that you may read is affected, so no job was started").Try("ask an admin about the others")
	case plan.GetCveUnlisted():
		return fault.New(fault.NotFound, "the feeds of these machines do not mention %.40s", filter.GetCve()).Try("check the ID, and warren patches feeds")
	case a.json:
		// JSON of patches apply --cve, patches apply --exploited: This is an empty list, and is printed only
		// where nothing is open. Otherwise the usual output of `patches apply` is printed once for each job:
		// one for Linux machines, and one for Windows machines.
		return a.printJSON([]any{})
	}
	a.say("Nothing is open on these machines, so no job was started.")
	return nil
}
