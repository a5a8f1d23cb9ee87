package main

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/sessions/transfer"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
)

const (
	maxParallelCopies = 64
	// copyStopped is what shells report for Ctrl-C.
	copyStopped = exitCode(130)
)

func newCp(a *app) *cobra.Command {
	var t transfer.Transfer
	var quiet, archive bool
	cmd := &cobra.Command{
		Use:   "cp [-r] [-p] [--user U] [--reason TEXT] SRC... DST",
		Short: "Copy files to, from or between devices",
		Long: `Copy files to, from or between devices. Write a path on a device as
[USER@]DEVICE:PATH; a relative one starts in that user's home folder. The target
can be many devices: web-1,web-2:PATH, tag:T:PATH, site:S:PATH, customer:C:PATH.

A new file gets the source's mode. A replaced file keeps its own mode, owner, ACL
and attributes; --preserve gives it the source's mode. Modification times are
kept, and links are copied as links.

Each file is verified before it gets its name. After a lost connection the copy
resumes by itself. If you stop it, run the same command again to resume.`,
		Example: "  warren cp report.pdf web-1:\n  warren cp 'root@web-1:/var/log/*.log' logs/\n" +
			"  warren cp -r web-1:/srv/site web-2:/srv/\n  warren cp motd root@tag:web:/etc/",
		Args:              upTo(math.MaxInt, "SRC", "DST"),
		ValidArgsFunction: a.completeOperand,

		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			t.Recursive = t.Recursive || archive
			t.Preserve = t.Preserve || archive
			if err := readOperands(&t, args); err != nil {
				return err
			}
			return a.cp(cmd.Context(), t, quiet)
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&t.Recursive, "recursive", "r", false, "copy folders and their contents")
	f.BoolVarP(&archive, "archive", "a", false, "same as -r -p")
	f.BoolVarP(&t.Recursive, "recurse", "R", false, "same as -r")
	_ = f.MarkHidden("archive") // the flag exists
	_ = f.MarkHidden("recurse") // the flag exists
	f.BoolVarP(&t.Follow, "follow", "H", false, "if a source is a link, copy what it points to")
	f.BoolVarP(&t.Preserve, "preserve", "p", false, "give existing files and folders the source's mode instead of their own")
	f.BoolVarP(&quiet, "quiet", "q", false, "print only errors and warnings")
	f.StringVarP(&t.User, "user", "u", "", "user on the device (default: your user name here)")
	f.StringVar(&t.Reason, "reason", "", "reason, recorded on the device")
	f.IntVar(&t.Parallel, "parallel", 8, "how many devices to copy to at once")
	return cmd
}

// readOperands completes and checks t.
func readOperands(t *transfer.Transfer, args []string) (err error) {
	if t.Parallel < 1 || t.Parallel > maxParallelCopies {
		return fault.New(fault.Invalid, "--parallel must be between 1 and %d", maxParallelCopies)
	}
	if err := checkReason(t.Reason); err != nil {
		return err
	}
	sources, err := localFiles(args[:len(args)-1])
	if err != nil {
		return err
	}
	t.Sources = make([]transfer.Location, len(sources))
	for i := range t.Sources {
		if t.Sources[i], err = transfer.ParseSource(sources[i]); err != nil {
			return err
		}
	}
	if t.Target, err = transfer.Parse(args[len(args)-1]); err != nil {
		return err
	}
	if err := checkUserFlag(t); err != nil {
		return err
	}
	if t.User == "" {
		if t.User, err = currentUser(); err != nil {
			return err
		}
	}
	return t.Validate()
}

// checkUserFlag refuses a --user that every remote operand contradicts.
func checkUserFlag(t *transfer.Transfer) (conflict error) {
	for _, l := range append([]transfer.Location{t.Target}, t.Sources...) {
		if !l.IsRemote() {
			continue
		}
		if t.User == "" || l.User == "" || l.User == t.User {
			return nil
		}
		conflict = fault.New(fault.Invalid, "--user %.64q conflicts with %.64q", t.User, l.User+"@").Try("only one of them")
	}
	return conflict
}

func (a *app) cp(ctx context.Context, t transfer.Transfer, quiet bool) error {
	c, err := a.local()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := unlockFirst(ctx, c); err != nil {
		return err
	}
	ctx, stop := untilSignal(ctx)
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the process
	many := t.Target.IsSelector()
	if many {
		if t.Target.Devices, err = selectedNames(ctx, c, t.Target.Devices); err != nil {
			return err
		}
	}
	t.Count = !quiet && isTerminal(a.err)
	meter := &copyMeter{out: a.err, targets: max(len(t.Target.Devices), 1), each: map[string]transfer.Status{}}
	started := time.Now()
	hide := func() {}
	if t.Count {
		hide = meter.show(ctx)
	}
	results := t.Run(ctx, c, meter)
	hide()
	if ctx.Err() != nil {
		a.say("Stopped. Run the same command again to resume.")
		return copyStopped
	}
	if err := a.printCopies(results, time.Since(started), many, quiet); err != nil {
		return err
	}
	if many {
		return a.failedCopies(results)
	}
	printsNotes := !quiet && !a.json
	if r := results[0]; r.Links > 0 && !t.Recursive && printsNotes {
		a.say("Links were copied as links. To copy what they point to, add --follow.")
	}
	return a.orWaiting(ctx, c, withGroupHint(t.Target, a.failedCopy(results[0])))
}

// withGroupHint is for a target such as tag:web, which reads as a path on a device "tag".
func withGroupHint(target transfer.Location, err error) error {
	if fault.KindOf(err) != fault.NotFound || !target.IsRemote() {
		return err
	}
	kind := target.Devices[0]
	if !slices.Contains([]string{"tag", "site", "customer"}, kind) || !strings.Contains(err.Error(), "no device "+strconv.Quote(kind)) {
		return err
	}
	return fault.Of(err).Try("a second colon, as in %s", shellword.Quote(kind+":"+target.Path+":"))
}

func selectedNames(ctx context.Context, c *client.Local, selector []string) (names []string, _ error) {
	found, err := c.Search.Search(ctx, &fleetv1.SearchRequest{Selector: selector, RecordsOnly: true, MembersOnly: true})
	if err != nil {
		return nil, err
	}
	for _, hit := range found.GetHits() {
		names = append(names, hit.GetRecord().GetName())
	}
	if len(names) == 0 {
		return nil, fault.New(fault.NotFound, "no device matches %q", strings.Join(selector, ",")).Try("warren devices")
	}
	return names, nil
}

// completeOperand offers devices and tags. Where none fits, the shell offers files.
func (a *app) completeOperand(cmd *cobra.Command, given []string, typed string) (found []string, _ cobra.ShellCompDirective) {
	if typed == "" && len(given) == 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	before := typed[:strings.LastIndexAny(typed, "@,")+1]
	for _, word := range after(before, both(devices, after("tag:", tags)))(a.names(cmd.Context())) {
		if strings.HasPrefix(word, typed) {
			found = append(found, word+":")
		}
	}
	if found == nil {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return found, cobra.ShellCompDirectiveNoSpace
}
