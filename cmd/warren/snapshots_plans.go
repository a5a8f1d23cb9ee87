package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/internal/rpc"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
)

// planNames lists plans for completion: those with backups that the caller may see, and for an admin
// all that are signed.
func planNames(ctx context.Context, c *client.Local) []string {
	list, _ := c.Snapshots.List(ctx, &snapshotv1.ListRequest{Retired: true}) // nobody wants to read errors while typing
	settings, _ := backupSettings(ctx, c)
	names := append(mapped(list.GetRows(), (*snapshotv1.Row).GetPlan), mapped(settings.GetPlans(), (*snapshotv1.Plan).GetName)...)
	slices.Sort(names)
	return slices.Compact(names)
}

type backupPlanJSON struct {
	Name     string   `json:"name"`
	Selector []string `json:"selector"`
	Store    string   `json:"store"`
	Paths    []string `json:"paths"`
	Excludes []string `json:"excludes"`
	// Dumps has the command of each dump, by its name.
	Dumps  map[string]string `json:"dumps"`
	Before string            `json:"before"`
	After  string            `json:"after"`
	// Every has five cron fields.
	Every    string `json:"every"`
	Timezone string `json:"timezone"`
	// Keep is a rule such as `daily=7,weekly=4,monthly=12`.
	Keep              string `json:"keep"`
	MaxAgeSeconds     int64  `json:"max_age_seconds"`
	MaxRestoreSeconds int64  `json:"max_restore_seconds"`
	VerifySeconds     int64  `json:"verify_seconds"`
}

func newBackupPlanJSON(plan *snapshotv1.Plan) backupPlanJSON {
	dumps := map[string]string{}
	for _, dump := range plan.GetDumps() {
		dumps[dump.GetName()] = dump.GetCommand()
	}
	return backupPlanJSON{
		Name:              plan.GetName(),
		Selector:          nonNil(plan.GetSelector()),
		Store:             plan.GetStore(),
		Paths:             nonNil(plan.GetPaths()),
		Excludes:          nonNil(plan.GetExcludes()),
		Dumps:             dumps,
		Before:            plan.GetBefore(),
		After:             plan.GetAfter(),
		Every:             plan.GetEvery(),
		Timezone:          plan.GetZone(),
		Keep:              formatKeep(plan.GetKeep()),
		MaxAgeSeconds:     plan.GetMaxAgeSeconds(),
		MaxRestoreSeconds: plan.GetMaxRestoreSeconds(),
		VerifySeconds:     plan.GetVerifySeconds(),
	}
}

// planContents returns a plan's paths, followed by the names of its dumps.
func planContents(plan *snapshotv1.Plan) []string {
	return slices.Concat(plan.GetPaths(), mapped(plan.GetDumps(), (*snapshotv1.Dump).GetName))
}

// planCells returns a plan's line in the table of plans.
func planCells(plan *snapshotv1.Plan) []string {
	machines := strings.Join(plan.GetSelector(), " ")
	contents := strings.Join(planContents(plan), " ")
	keep := strings.ReplaceAll(formatKeep(plan.GetKeep()), ",", " ")
	return []string{plan.GetName(), machines, contents, plan.GetStore(), plan.GetEvery(), keep}
}

// warnOfSmallerPlan says what a changed plan gives up. before is nil for a new plan.
func (a *app) warnOfSmallerPlan(before, plan *snapshotv1.Plan) {
	dropped := slices.DeleteFunc(planContents(before), func(s string) bool { return slices.Contains(planContents(plan), s) })
	if len(dropped) > 0 {
		a.say("warning: plan %s no longer saves %s", plan.GetName(), printable(strings.Join(dropped, ", ")))
	}
}

// defaultKeep is the retention rule that the node gives a plan without one.
const defaultKeep = "daily=7,weekly=4,monthly=12"

// keepRule points to one count of a Keep, with the name that --keep has for it.
type keepRule struct {
	name  string
	count *uint32
}

func keepRules(k *snapshotv1.Keep) []keepRule {
	return []keepRule{{"hourly", &k.Hourly}, {"daily", &k.Daily}, {"weekly", &k.Weekly}, {"monthly", &k.Monthly}, {"yearly", &k.Yearly}}
}

// formatKeep returns a retention rule in the long form that parseKeep reads.
func formatKeep(keep *snapshotv1.Keep) string {
	var parts []string
	for _, rule := range keepRules(cmp.Or(keep, &snapshotv1.Keep{})) {
		if *rule.count > 0 {
			parts = append(parts, fmt.Sprintf("%s=%d", rule.name, *rule.count))
		}
	}
	return strings.Join(parts, ",")
}

// parseKeep reads the values of --keep, in the long form daily=7,weekly=4 or the short form 7d,4w.
func parseKeep(words []string) (*snapshotv1.Keep, error) {
	keep := &snapshotv1.Keep{}
	rules := keepRules(keep)
	for _, word := range words {
		name, number, isLongForm := strings.Cut(strings.TrimSpace(word), "=")
		if !isLongForm {
			number = strings.TrimRight(name, "hdwmy")
			name = name[len(number):]
		}
		n, err := strconv.ParseUint(number, 10, 16)
		i := slices.IndexFunc(rules, func(rule keepRule) bool {
			return rule.name == name || (!isLongForm && rule.name[:1] == name)
		})
		if err != nil || i < 0 {
			return nil, badFlag("keep", word, "a number of hourly, daily, weekly, monthly or yearly backups").Try("--keep %s", defaultKeep)
		}
		*rules[i].count = uint32(n)
	}
	return keep, nil
}

func newSnapshotPlans(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "plans",
		Short:   "List what is backed up, when and where to",
		Long:    "List the backup plans. With --json they have their commands and targets too.",
		Example: "  warren snapshots plans",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			settings, err := backupSettings(ctx, c)
			switch {
			case err != nil:
				return err
			case a.json:
				// JSON of snapshots plans.
				return a.printJSON(nonNil(mapped(settings.GetPlans(), newBackupPlanJSON)))
			case len(settings.GetPlans()) == 0:
				a.say("There is no plan yet. Add one with: %s snapshots plans add NAME SELECTOR --path PATH --store NAME", a.self())
				return nil
			}
			err = a.table([]string{"NAME", "MACHINES", "WHAT", "STORE", "EVERY", "KEEP"}, mapped(settings.GetPlans(), planCells))
			a.warnOfEmptyPlans(ctx, c, settings.GetPlans())
			return err
		}),
	}
	cmd.AddCommand(a.savePlanCommand(false, &cobra.Command{
		Use:   "add NAME SELECTOR... --path PATH --store NAME",
		Short: "Add a backup plan",
		Long: `Add a plan, and upload restic for its machines to fetch. Tags, sites and
customers also take in machines that come later; a search stands for those that
it finds now. Private machines are never backed up.

The first backup is made when the schedule next comes, and one that was missed
is made up for. Commands run as the node does, usually as root, with bash or on
Windows with cmd.exe. A dump's output is saved as the file /NAME.`,
		Example: `  warren snapshots plans add files tag:server --path /etc --path /srv \
    --store nas --every '0 1 * * *' --keep daily=14,monthly=12
  warren snapshots plans add shop db-1 --store nas --every 6h \
    --dump 'shop.sql=runuser -u postgres -- pg_dump shop'`,
		Args: upTo(1<<20, "NAME", "SELECTOR"),
	}))
	cmd.AddCommand(a.savePlanCommand(true, &cobra.Command{
		Use:   "set NAME [SELECTOR]...",
		Short: "Change a backup plan",
		Long: `Change what the flags name, upload restic, and sign the plan again. --path,
--exclude and --dump each replace the whole list, and '' empties it.`,
		Example: "  warren snapshots plans set files --every 12h --exclude '*.tmp'",
		Args:    upTo(1<<20, "NAME"),
	}))
	cmd.AddCommand(a.removeSettingCommand("plan", planNames, func(name string) *snapshotv1.RemoveRequest { return &snapshotv1.RemoveRequest{Plan: name} }))
	return cmd
}

// warnOfEmptyPlans names the plans that cover no machine.
func (a *app) warnOfEmptyPlans(ctx context.Context, c *client.Local, plans []*snapshotv1.Plan) {
	list, err := c.Snapshots.List(ctx, &snapshotv1.ListRequest{})
	if err != nil {
		a.say("warning: it is not known which machines the plans cover: %s", printable(fault.Of(err).Message))
		return
	}
	inUse := mapped(list.GetRows(), (*snapshotv1.Row).GetPlan)
	for _, p := range plans {
		if !slices.Contains(inUse, p.GetName()) {
			a.say("warning: plan %s covers no machine; warren devices lists their tags", printable(p.GetName()))
		}
	}
}

// planFlags holds the flags that plans add and plans set share.
type planFlags struct {
	paths, excludes, dumps, keep      []string
	store, before, after, every, zone string
	maxAge, maxRestore, verifyEvery   span
}

func (flags *planFlags) add(set *pflag.FlagSet) {
	set.StringArrayVar(&flags.paths, "path", nil, "a file or folder to back up; repeatable")
	set.StringArrayVar(&flags.excludes, "exclude", nil, "a pattern to leave out, such as '*.tmp'; repeatable")
	set.StringArrayVar(&flags.dumps, "dump", nil, "NAME=COMMAND, whose output is backed up; repeatable")
	set.StringVar(&flags.store, "store", "", "where the backups go")
	set.StringVar(&flags.before, "before", "", "a command that has to succeed first")
	set.StringVar(&flags.after, "after", "", "a command that runs afterwards, also after a failure")
	set.StringVar(&flags.every, "every", "", "five cron fields, daily or 6h (default '0 2 * * *')")
	set.StringVar(&flags.zone, "timezone", "", "of the schedule (default: each machine's own)")
	set.StringSliceVar(&flags.keep, "keep", nil, "backups to keep (default "+defaultKeep+")")
	set.Var(&flags.maxAge, "max-age", "when a backup is overdue (default: 1.5 times the schedule)")
	set.Var(&flags.maxRestore, "max-restore", "how long a restore should take at most")
	set.Var(&flags.verifyEvery, "verify-every", "how often the store verifies (default 7d)")
}

// apply changes the fields of a plan whose flags were given.
func (flags *planFlags) apply(set *pflag.FlagSet, plan *snapshotv1.Plan) (err error) {
	if set.Changed("every") {
		before := plan.GetEvery()
		if plan.Every, err = cronOf(validText(flags.every)); err != nil {
			return err
		}
		if plan.GetEvery() != before {
			plan.MaxAgeSeconds = 0 // it gets the default for the new schedule, unless --max-age is given
		}
	}
	if set.Changed("keep") {
		if plan.Keep, err = parseKeep(flags.keep); err != nil {
			return err
		}
	}
	// Empty values are dropped, so that --path '' empties a list.
	nonEmpty := func(values []string) []string {
		return slices.DeleteFunc(mapped(values, validText), func(value string) bool { return value == "" })
	}
	setters := map[string]func(){
		"path":         func() { plan.Paths = nonEmpty(flags.paths) },
		"exclude":      func() { plan.Excludes = nonEmpty(flags.excludes) },
		"dump":         func() { plan.Dumps = mapped(nonEmpty(flags.dumps), parseDump) },
		"store":        func() { plan.Store = validText(flags.store) },
		"timezone":     func() { plan.Zone = validText(flags.zone) },
		"before":       func() { plan.Before = validText(flags.before) },
		"after":        func() { plan.After = validText(flags.after) },
		"max-age":      func() { plan.MaxAgeSeconds = flags.maxAge.seconds() },
		"max-restore":  func() { plan.MaxRestoreSeconds = flags.maxRestore.seconds() },
		"verify-every": func() { plan.VerifySeconds = flags.verifyEvery.seconds() },
	}
	for flag, setField := range setters {
		if set.Changed(flag) {
			setField()
		}
	}
	if plan.GetStore() == "" {
		return fault.New(fault.Invalid, "a plan needs a store").Try("--store NAME; warren snapshots stores lists them")
	}
	return nil
}

// parseDump reads NAME=COMMAND. The node checks both parts.
func parseDump(value string) *snapshotv1.Dump {
	name, command, _ := strings.Cut(value, "=")
	return &snapshotv1.Dump{Name: name, Command: command}
}

// savePlanCommand completes cmd as plans add, or with replace as plans set.
func (a *app) savePlanCommand(replace bool, cmd *cobra.Command) *cobra.Command {
	var flags planFlags
	flags.add(cmd.Flags())
	a.completeFlagWith(cmd, "store", storeNames)
	repeatable, keep := new(false), new(false)
	if !replace {
		repeatable = addReplaceFlag(cmd, "replace the plan of this name, unless that ends a customer's backups")
		keep = addKeepFlag(cmd)
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return a.completeSelector(cmd, args, word)
		} else if replace {
			return a.completing(planNames)(cmd, args, word)
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		plan := &snapshotv1.Plan{Name: validText(args[0])}
		var before *snapshotv1.Plan
		if replace || *repeatable {
			saved, err := savedPlan(ctx, c, args[0])
			if err != nil && (replace || fault.KindOf(err) != fault.NotFound) {
				return err
			}
			before = proto.CloneOf(saved)
			if replace || *keep {
				plan = cmp.Or(saved, plan)
			}
			plan.Keep = saved.GetKeep() // backups never expire because --keep was left out
		}
		if len(args) > 1 {
			plan.Selector = mapped(args[1:], validText)
			plan.Scope = nil // the node derives it from the new selector
		}
		if err := flags.apply(cmd.Flags(), plan); err != nil {
			return err
		}
		open := func() (*progressStream, error) {
			return rpc.Open(c.Snapshots.SavePlan(ctx, &snapshotv1.SavePlanRequest{Plan: plan, Replace: replace || plan.Revision != nil, Repeatable: *repeatable}))
		}
		// The outcome of SavePlan has the number of covered machines in Files.
		sayOutcome := func(outcome *snapshotv1.Progress) {
			if outcome.GetUnchanged() {
				a.say("Nothing changes: plan %s has these settings.", plan.GetName())
				return
			}
			a.sayPlanSaved(plan, outcome.GetFiles())
			a.warnOfSmallerPlan(before, plan)
		}
		outcomes, err := a.followBackupProgress(ctx, c, "Uploading restic", open, sayOutcome)
		if len(outcomes) > 0 && outcomes[0].GetReason() != "" {
			a.say("warning: %s", printable(outcomes[0].GetReason()))
		}
		if err != nil || !a.json {
			return err
		}
		if plan, err = savedPlan(ctx, c, args[0]); err != nil {
			return err
		}
		// JSON of snapshots plans add, snapshots plans set.
		return a.printJSON(struct {
			backupPlanJSON
			// Unchanged is true if [`--replace`](automation.md#setup-that-can-be-repeated) has signed nothing.
			Unchanged bool `json:"unchanged,omitempty"`
		}{newBackupPlanJSON(plan), slices.ContainsFunc(outcomes, (*snapshotv1.Progress).GetUnchanged)})
	})
	return cmd
}

// savedPlan fetches a plan as it is signed, with the defaults that the node has filled in.
func savedPlan(ctx context.Context, c *client.Local, name string) (*snapshotv1.Plan, error) {
	settings, err := backupSettings(ctx, c)
	if err != nil {
		return nil, err
	}
	return findBackupSetting(settings.GetPlans(), "plan", name)
}

func (a *app) sayPlanSaved(plan *snapshotv1.Plan, machines int64) {
	if machines == 0 {
		a.say("warning: plan %s is saved, but covers no machine yet; warren devices lists their tags", plan.GetName())
		return
	}
	a.say("Plan %s saves %s.", plan.GetName(), printable(strings.Join(planContents(plan), ", ")))
	selector := shellword.Quote(plan.GetSelector()...)
	a.say("It covers %s. To back up now: %s snapshots take %s", count(uint64(max(0, machines)), "machine"), a.self(), printable(selector))
}
