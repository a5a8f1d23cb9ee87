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

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/internal/rpc"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
)

func planNames(ctx context.Context, c *client.Local) []string {
	r, _ := c.Snapshots.List(ctx, &snapshotv1.ListRequest{Retired: true}) // nobody wants to read errors while typing
	all, _ := backupSettings(ctx, c)
	names := append(mapped(r.GetRows(), (*snapshotv1.Row).GetPlan), mapped(all.GetPlans(), (*snapshotv1.Plan).GetName)...)
	slices.Sort(names)
	return slices.Compact(names)
}

type backupPlanJSON struct {
	Name              string            `json:"name"`
	Selector          []string          `json:"selector"`
	Store             string            `json:"store"`
	Paths             []string          `json:"paths"`
	Excludes          []string          `json:"excludes"`
	Dumps             map[string]string `json:"dumps"`
	Before            string            `json:"before"`
	After             string            `json:"after"`
	Every             string            `json:"every"`
	Timezone          string            `json:"timezone"`
	Keep              string            `json:"keep"`
	MaxAgeSeconds     int64             `json:"max_age_seconds"`
	MaxRestoreSeconds int64             `json:"max_restore_seconds"`
	VerifySeconds     int64             `json:"verify_seconds"`
}

func backupPlanOf(p *snapshotv1.Plan) backupPlanJSON {
	dumps := map[string]string{}
	for _, d := range p.GetDumps() {
		dumps[d.GetName()] = d.GetCommand()
	}
	return backupPlanJSON{
		p.GetName(), nonNil(p.GetSelector()), p.GetStore(), nonNil(p.GetPaths()), nonNil(p.GetExcludes()), dumps, p.GetBefore(), p.GetAfter(),
		p.GetEvery(), p.GetZone(), keepWords(p.GetKeep()), p.GetMaxAgeSeconds(), p.GetMaxRestoreSeconds(), p.GetVerifySeconds(),
	}
}

// keepRule is one count of a Keep, with its name.
type keepRule struct {
	name  string
	count *uint32
}

func keepRules(k *snapshotv1.Keep) []keepRule {
	return []keepRule{{"hourly", &k.Hourly}, {"daily", &k.Daily}, {"weekly", &k.Weekly}, {"monthly", &k.Monthly}, {"yearly", &k.Yearly}}
}

func keepWords(k *snapshotv1.Keep) string {
	var words []string
	for _, rule := range keepRules(cmp.Or(k, &snapshotv1.Keep{})) {
		if *rule.count > 0 {
			words = append(words, fmt.Sprintf("%s=%d", rule.name, *rule.count))
		}
	}
	return strings.Join(words, ",")
}

// parseKeep reads daily=7,weekly=4 or, shorter, 7d,4w.
func parseKeep(words []string) (*snapshotv1.Keep, error) {
	k := &snapshotv1.Keep{}
	rules := keepRules(k)
	for _, word := range words {
		name, number, long := strings.Cut(strings.TrimSpace(word), "=")
		if !long {
			number = strings.TrimRight(name, "hdwmy")
			name = name[len(number):]
		}
		n, err := strconv.ParseUint(number, 10, 16)
		i := slices.IndexFunc(rules, func(r keepRule) bool { return r.name == name || !long && r.name[:1] == name })
		if err != nil || i < 0 {
			return nil, badFlag("keep", word, "a number of hourly, daily, weekly, monthly or yearly backups").Try("--keep daily=7,weekly=4,monthly=12")
		}
		*rules[i].count = uint32(n)
	}
	return k, nil
}

func newSnapshotPlans(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "plans",
		Short:   "List what is backed up, when and where to",
		Long:    "List the backup plans. With --json they have their commands and targets too.",
		Example: "  warren snapshots plans",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := backupSettings(ctx, c)
			switch {
			case err != nil:
				return err
			case a.json:
				return a.printJSON(nonNil(mapped(r.GetPlans(), backupPlanOf)))
			case len(r.GetPlans()) == 0:
				a.say("There is no plan yet. Add one with: %s snapshots plans add NAME SELECTOR --path PATH --store NAME", a.self())
				return nil
			}
			err = a.table([]string{"NAME", "MACHINES", "WHAT", "STORE", "EVERY", "KEEP"}, mapped(r.GetPlans(), func(p *snapshotv1.Plan) []string {
				what := append(p.GetPaths(), mapped(p.GetDumps(), (*snapshotv1.Dump).GetName)...)
				return []string{p.GetName(), strings.Join(p.GetSelector(), " "), strings.Join(what, " "), p.GetStore(), p.GetEvery(), strings.ReplaceAll(keepWords(p.GetKeep()), ",", " ")}
			}))
			a.warnOfEmptyPlans(ctx, c, r.GetPlans())
			return err
		}),
	}
	cmd.AddCommand(a.savingPlan(false, &cobra.Command{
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
	}), a.savingPlan(true, &cobra.Command{
		Use:   "set NAME [SELECTOR]...",
		Short: "Change a backup plan",
		Long: `Change what the flags name, upload restic, and sign the plan anew. --path,
--exclude and --dump each replace the whole list, and '' empties it.`,
		Example: "  warren snapshots plans set files --every 12h --exclude '*.tmp'",
		Args:    upTo(1<<20, "NAME"),
	}), a.removingSetting("plan", planNames, func(name string) *snapshotv1.RemoveRequest { return &snapshotv1.RemoveRequest{Plan: name} }))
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

// planFlags are those of plans add and set.
type planFlags struct {
	paths, excludes, dumps, keep      []string
	store, before, after, every, zone string
	maxAge, maxRestore, verifyEvery   span
}

func (v *planFlags) add(f *pflag.FlagSet) {
	f.StringArrayVar(&v.paths, "path", nil, "a file or folder to back up; repeatable")
	f.StringArrayVar(&v.excludes, "exclude", nil, "a pattern to leave out, such as '*.tmp'; repeatable")
	f.StringArrayVar(&v.dumps, "dump", nil, "NAME=COMMAND, whose output is backed up; repeatable")
	f.StringVar(&v.store, "store", "", "where the backups go")
	f.StringVar(&v.before, "before", "", "a command that has to succeed first")
	f.StringVar(&v.after, "after", "", "a command that runs afterwards, also after a failure")
	f.StringVar(&v.every, "every", "", "five cron fields, daily or 6h (default '0 2 * * *')")
	f.StringVar(&v.zone, "timezone", "", "of the schedule (default: each machine's own)")
	f.StringSliceVar(&v.keep, "keep", nil, "backups to keep (default daily=7,weekly=4,monthly=12)")
	f.Var(&v.maxAge, "max-age", "when a backup is overdue (default: 1.5 times the schedule)")
	f.Var(&v.maxRestore, "max-restore", "how long a restore should take at most")
	f.Var(&v.verifyEvery, "verify-every", "how often the store verifies (default 7d)")
}

// apply changes in a plan what was given.
func (v *planFlags) apply(f *pflag.FlagSet, p *snapshotv1.Plan) (err error) {
	list := func(words []string) []string {
		return slices.DeleteFunc(mapped(words, validText), func(w string) bool { return w == "" })
	}
	if f.Changed("every") { // the default follows the schedule
		p.MaxAgeSeconds = 0
		p.Every, err = cronOf(validText(v.every))
	}
	if f.Changed("keep") && err == nil {
		p.Keep, err = parseKeep(v.keep)
	}
	for flag, set := range map[string]func(){
		"path": func() { p.Paths = list(v.paths) }, "exclude": func() { p.Excludes = list(v.excludes) },
		"dump": func() {
			p.Dumps = mapped(list(v.dumps), func(word string) *snapshotv1.Dump {
				name, command, _ := strings.Cut(word, "=")
				return &snapshotv1.Dump{Name: name, Command: command}
			})
		},
		"store": func() { p.Store = validText(v.store) }, "timezone": func() { p.Zone = validText(v.zone) },
		"before": func() { p.Before = validText(v.before) }, "after": func() { p.After = validText(v.after) },
		"max-age": func() { p.MaxAgeSeconds = v.maxAge.seconds() }, "max-restore": func() { p.MaxRestoreSeconds = v.maxRestore.seconds() },
		"verify-every": func() { p.VerifySeconds = v.verifyEvery.seconds() },
	} {
		if f.Changed(flag) {
			set()
		}
	}
	if err == nil && p.GetStore() == "" {
		err = fault.New(fault.Invalid, "a plan needs a store").Try("--store NAME; warren snapshots stores lists them")
	}
	return err
}

func (a *app) savingPlan(replace bool, cmd *cobra.Command) *cobra.Command {
	var flags planFlags
	flags.add(cmd.Flags())
	a.completeFlagWith(cmd, "store", storeNames)
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return a.completeSelector(cmd, args, word)
		} else if replace {
			return a.completing(planNames)(cmd, args, word)
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		p := &snapshotv1.Plan{Name: validText(args[0])}
		saved := func() (*snapshotv1.Plan, error) {
			all, err := backupSettings(ctx, c)
			if err != nil {
				return nil, err
			}
			return settingNamed(all.GetPlans(), "plan", args[0])
		}
		var err error
		if replace {
			if p, err = saved(); err != nil {
				return err
			}
		}
		if len(args) > 1 {
			p.Selector, p.Scope = mapped(args[1:], validText), nil
		}
		if err := flags.apply(cmd.Flags(), p); err != nil {
			return err
		}
		_, err = a.followBackups(ctx, c, "Uploading restic", func() (*progressStream, error) {
			return rpc.Open(c.Snapshots.SavePlan(ctx, &snapshotv1.SavePlanRequest{Plan: p, Replace: replace}))
		}, func(last *snapshotv1.Progress) {
			if last.GetFiles() == 0 {
				a.say("warning: plan %s is saved, but covers no machine yet; warren devices lists their tags", p.GetName())
				return
			}
			a.say("Plan %s saves %s.", p.GetName(), printable(strings.Join(append(p.GetPaths(), mapped(p.GetDumps(), (*snapshotv1.Dump).GetName)...), ", ")))
			a.say("It covers %s. To back up now: %s snapshots take %s", count(uint64(max(0, last.GetFiles())), "machine"), a.self(), printable(strings.Join(mapped(p.GetSelector(), shellword.Quote), " ")))
		})
		if err != nil || !a.json {
			return err
		}
		if p, err = saved(); err != nil {
			return err
		}
		return a.printJSON(backupPlanOf(p))
	})
	return cmd
}
