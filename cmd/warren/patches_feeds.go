package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

type feedsJSON struct {
	Feeds []feedJSON `json:"feeds"`
	// Fetch means that the leading controller downloads the feeds each day.
	Fetch bool `json:"fetch"`
	// Mirror is told only to admins, and is empty for others.
	Mirror string `json:"mirror"`
}

// feedJSON has null for the times of a feed that is not held.
type feedJSON struct {
	Name string `json:"name"`
	// AsOf is the newest date inside the feed. It and `fetched` are null for a feed that the controllers do
	// not hold.
	AsOf    *string `json:"as_of"`
	Fetched *string `json:"fetched"`
	Records uint32  `json:"records"`
	Stale   bool    `json:"stale"`
	// Error says why the last attempt to fetch the feed has failed.
	Error string `json:"error"`
}

func feedOf(f *fleetv1.Feed) feedJSON {
	return feedJSON{f.GetName(), stampOrNull(f.GetAsOf()), stampOrNull(f.GetFetched()), f.GetRecords(), f.GetStale(), f.GetError()}
}

func newPatchesFeeds(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "feeds",
		Short: "List the feeds of security advisories",
		Long: `List the feeds with which "warren patches vulnerabilities" compares the machines.
AS OF is the newest date inside a feed. While a feed is stale, its findings stay,
but no machine counts as free of findings.

There are none until an admin turns fetching on or imports files.`,
		Example:           "  warren patches feeds\n  warren patches feeds set --fetch=true",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := a.addHiddenPendingFlags(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if listed, err := a.listIfSelector(ctx, c, cmd, args, flags, "feeds list"); listed {
			return err
		}
		if err := cmp.Or(noArgs(cmd, args), refusePendingFlags(cmd)); err != nil {
			return err
		}
		return a.listFeeds(ctx, c)
	})

	list := &cobra.Command{
		Use: "list", Short: "List the feeds, also if a device is called feeds", Example: "  warren patches feeds list", Args: noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error { return a.listFeeds(ctx, c) }),
	}
	cmd.AddCommand(list, newFeedsSet(a), newFeedsImport(a), newFeedsRemove(a))
	return cmd
}

// addHiddenPendingFlags lets a subcommand take the flags of warren patches, for listIfSelector alone.
func (a *app) addHiddenPendingFlags(cmd *cobra.Command) *pendingFlags {
	flags := a.addPendingFlags(cmd)
	cmd.Flags().Lookup("by").Hidden = true
	cmd.Flags().Lookup("customer").Hidden = true
	return flags
}

func refusePendingFlags(cmd *cobra.Command) error {
	if cmd.Flags().Changed("by") || cmd.Flags().Changed("customer") {
		return fault.New(fault.Invalid, "%s has neither --by nor --customer", cmd.CommandPath()).Try("%s --help", cmd.CommandPath())
	}
	return nil
}

func (a *app) listFeeds(ctx context.Context, c *client.Local) error {
	list, err := c.Feeds.List(ctx, &fleetv1.ListFeedsRequest{})
	if err != nil {
		return err
	}

	settings := list.GetSettings()
	if a.json {
		// JSON of patches feeds, patches feeds list, patches feeds set, patches feeds import, patches feeds
		// remove.
		return a.printJSON(feedsJSON{nonNil(mapped(list.GetFeeds(), feedOf)), settings.GetFetch(), settings.GetMirror()})
	}

	rows := mapped(list.GetFeeds(), func(f *fleetv1.Feed) []string {
		state := cmp.Or(onlyIf(f.GetAsOf() == 0, "missing"), onlyIf(f.GetStale(), "stale"), "current")
		return []string{f.GetName(), state, clock(millis(f.GetAsOf())), clock(millis(f.GetFetched())), fmt.Sprint(f.GetRecords()), f.GetError()}
	})
	if len(rows) > 0 {
		err = a.table([]string{"NAME", "STATE", "AS OF", "FETCHED", "RECORDS", "ERROR"}, dashed(rows))
	}

	if settings.GetFetch() {
		a.say("The leading controller fetches the feeds that the machines need each day%s.", onlyIf(settings.GetMirror() != "", ", from "+printable(settings.GetMirror())))
	} else {
		a.say("Fetching is off. An admin can turn it on: %s patches feeds set --fetch=true", a.self())
	}
	return err
}

// sayFeedProblems says which feeds are missing or cannot be fetched.
func (a *app) sayFeedProblems(feeds []*fleetv1.Feed) {
	hasExploited := slices.ContainsFunc(feeds, func(f *fleetv1.Feed) bool { return f.GetName() == "kev" && !f.GetStale() })
	switch {
	case len(feeds) == 0:
		a.say("There is no feed of advisories yet. An admin can fetch them: %s patches feeds set --fetch=true", a.self())
	case !hasExploited:
		a.say("The feed kev is missing or old, so more may be exploited; see: %s patches feeds", a.self())
	}

	for _, f := range feeds {
		if f.GetError() != "" {
			a.say("warning: the feed %s could not be fetched: %s", printable(f.GetName()), printable(f.GetError()))
		}
	}
}

func newFeedsSet(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set --fetch=true|false [--mirror URL]",
		Short: "Turn the daily download of the feeds on or off",
		Long: `Have the leading controller download the feeds each day, through its proxy if it
has one. It asks for whole files, so nothing about the machines leaves the mesh.
Running the command again starts a download at once.

A mirror replaces all publishers. It serves osv/Debian/all.zip and the like,
known_exploited_vulnerabilities.json, msrc/2026-May.xml for each month, and
optionally epss_scores-current.csv.gz.`,
		Example: `  warren patches feeds set --fetch=true
  warren patches feeds set --fetch=true --mirror https://mirror.example.com/advisories`,
		Args: noArgs,
	}
	fetch := cmd.Flags().Bool("fetch", false, "download the feeds each day")
	mirror := cmd.Flags().String("mirror", "", `ask this `+"`URL`"+` in place of the publishers; "" for none`)
	a.completeFlag(cmd, "mirror", oneOf())

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		req := &fleetv1.SetFeedsRequest{}
		if cmd.Flags().Changed("fetch") {
			req.Fetch = fetch
		}
		if cmd.Flags().Changed("mirror") {
			req.Mirror = new(validText(*mirror))
		}
		if req.Fetch == nil && req.Mirror == nil {
			return fault.New(fault.Invalid, "there is nothing to change").Try("--fetch=true or --fetch=false")
		}

		settings, err := c.Feeds.Set(ctx, req)
		switch {
		case err != nil:
			return err
		case a.json:
			return a.listFeeds(ctx, c)
		case settings.GetFetch():
			a.say("The leading controller fetches the feeds now, which can take some minutes. To see them arrive: %s patches feeds", a.self())
		default:
			a.say("Fetching is off. The feeds that are held stay, and grow stale.")
		}
		return nil
	})
	return cmd
}

func newFeedsImport(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import FILE...",
		Short: "Import feeds from files, without a network",
		Long: `Read feeds on this machine, and give their indexes to the controllers. A FILE is
a zip of OSV records for Debian, Ubuntu or AlmaLinux, a month of Microsoft's CVRF
as XML, CISA's KEV as JSON, EPSS scores, or the dates of endoflife.date.

A feed that is empty or cut is refused. So is one that is older than the one that
is held, or has less than half its records, unless you give --force. Each import
is in the audit log.`,
		Example: "  warren patches feeds import all.zip known_exploited_vulnerabilities.json",
		Args:    upTo(math.MaxInt, "FILE"),
	}
	force := cmd.Flags().Bool("force", false, "replace a held feed although the file is older or much smaller")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, files []string) error {
		// Every file is read before any is stored, so that a mistyped name changes nothing.
		var parts []*fleetv1.FeedPart
		for _, name := range files {
			read, err := a.reduceFeed(ctx, name)
			if err != nil {
				return err
			}
			parts = append(parts, read...)
		}

		if err := a.storeFeedParts(ctx, c, parts, *force); err != nil {
			return err
		}
		return a.listFeeds(ctx, c)
	})
	return cmd
}

func newFeedsRemove(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a feed from the controllers",
		Long: `Have every controller delete a feed. The machines that need it are then unknown,
and their alerts about exploited vulnerabilities stay as they are. While fetching
is on, a feed that machines need is downloaded again at once.`,
		Example:           "  warren patches feeds remove ubuntu",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(feedNames),
	}
	dryRun := cmd.Flags().Bool("dry-run", false, "check the name, change nothing")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req := &fleetv1.RemoveFeedRequest{Name: validText(args[0]), DryRun: true}
		feed, err := c.Feeds.Remove(ctx, req)
		if err != nil {
			return err
		}
		if *dryRun {
			a.say("The feed %s would be removed.", printable(feed.GetName()))
			return a.listFeeds(ctx, c)
		}

		if err := a.confirm(fmt.Sprintf("Remove the feed %s?", printable(feed.GetName()))); err != nil {
			return err
		}
		req.DryRun = false
		if _, err := c.Feeds.Remove(ctx, req); err != nil {
			return err
		}
		a.say("The feed %s is removed.", printable(feed.GetName()))
		return a.listFeeds(ctx, c)
	})
	return cmd
}

func feedNames(ctx context.Context, c *client.Local) []string {
	list, _ := c.Feeds.List(ctx, &fleetv1.ListFeedsRequest{}) // without it there is nothing to complete
	return mapped(list.GetFeeds(), func(f *fleetv1.Feed) string { return printable(f.GetName()) })
}

func (a *app) reduceFeed(ctx context.Context, name string) ([]*fleetv1.FeedPart, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, unread(name, err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, unread(name, err)
	}
	if !info.Mode().IsRegular() {
		return nil, fault.New(fault.Invalid, "%q is a folder or a pipe", name).Try("the files themselves, such as all.zip")
	}

	const sayEvery = 5 * time.Second
	said := time.Now()
	parts, err := client.ReduceFeed(ctx, file, info.Size(), func(done, all int) {
		if time.Since(said) > sayEvery {
			a.say("Read %d of %d records of %s.", done, all, printable(name))
			said = time.Now()
		}
	})
	if errors.Is(err, client.ErrNoWindows) {
		a.say("%s is left out, since it has no vulnerability of Windows. A month gets those on its second Tuesday.", printable(name))
		return nil, nil
	}
	if err != nil && ctx.Err() == nil {
		// The cause is not wrapped, since a file that ends early would be told as a broken connection.
		err = fault.New(fault.Invalid, "%q was not imported: %s; nothing was changed", name, err.Error()).
			Try("the file as its publisher offers it; %s patches feeds import --help", a.self())
	}
	return parts, err
}

// storeFeedParts goes on after a part that is older or much smaller than the held one, and then fails.
func (a *app) storeFeedParts(ctx context.Context, c *client.Local, parts []*fleetv1.FeedPart, force bool) (refusal error) {
	var stored []string
	for _, part := range parts {
		_, err := c.Feeds.Put(ctx, &fleetv1.PutFeedPartRequest{Part: part, Force: force})
		switch {
		case err == nil:
			stored = append(stored, strings.TrimSpace(part.GetHeader().GetFeed()+" "+part.GetHeader().GetRelease()))
		case fault.KindOf(err) != fault.Conflict:
			return err
		case refusal == nil:
			refusal = err
		default:
			a.say("warning: %s", printable(fault.Of(err).Message))
		}
	}

	if len(stored) > 0 && (!a.json || refusal != nil) {
		a.say("Imported: %s.", strings.Join(stored, ", "))
	}
	return refusal
}
