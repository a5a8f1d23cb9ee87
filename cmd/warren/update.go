package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newUpdate(a *app) *cobra.Command {
	var downgrade bool
	var release client.Release
	v := &actionCommand{action: client.UpdateAction, operand: "FILE", flags: actFlags{stored: true, destructive: true, infrastructureLast: true}}
	v.prepare = func(action *jobv1.Action) (err error) {
		files, err := localFiles(action.GetArgs())
		if err != nil {
			return err
		}
		if release, err = client.ReadRelease(files, downgrade); err != nil {
			return err
		}
		if len(release.Skipped) > 0 && !a.json {
			a.say("Left out what updates do not use: %s.", printable(strings.Join(release.Skipped, ", ")))
		}
		action.Args = release.Action.GetArgs()
		action.Options = release.Action.GetOptions()
		return nil
	}
	v.flags.provide = func(ctx context.Context, c *client.Local) error { return a.upload(ctx, c, release) }
	cmd := v.attach(a, &cobra.Command{
		Use:   "update SELECTOR... -- FILE...",
		Short: "Roll out a new version of warren",
		Long: `Upload packages of warren to the controllers, and create a job that installs
them: deb, rpm or tar.gz for Linux, and the zip for Windows. Only admins can
upload.

One machine goes first, then 10% of them, then the rest, with an hour between
these rings. Gateways and controllers go last, one at a time. A machine that is
not back in the mesh within 2 minutes rolls back to its old version, and that
stops the job.

With --publish and no SELECTOR, no machine is updated. The controllers offer the
deb, rpm and MSI files to new machines, in place of those published before, and
warren invite shows a line that downloads, checks and installs one.
--unpublish ends that.`,
		Example: `  warren update true --when-online -- dist/*
  warren update tag:kiosk --pause 10m -- warren_1.2.0-1_amd64.deb
  warren update tag:desk -- warren_1.2.0_windows_amd64.zip
  warren update web-1 --downgrade -- warren_1.1.0-1_amd64.deb
  warren update --publish -- dist/* dist-device/*`,
	})
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		if cmd.Flags().Changed("publish") || len(args) > 0 && strings.ContainsAny(word, "./") {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return a.completeSelector(cmd, args, word)
	}
	a.addPublish(cmd)
	f := cmd.Flags()
	f.BoolVar(&downgrade, "downgrade", false, "install it also where a newer version runs")
	v.flags.canary = "1"
	v.flags.rings = []string{"10%"}
	v.flags.pause = span(time.Hour)
	v.flags.stopAt = "1"
	for name, value := range map[string]string{"canary": "1", "rings": "10%", "pause": "1h", "stop-at": "1"} {
		f.Lookup(name).Usage += " (default " + value + ")"
	}
	f.Lookup("user").Hidden, f.Lookup("every").Hidden = true, true
	return cmd
}

// upload gives every controller that answers a copy. One is enough.
func (a *app) upload(ctx context.Context, c *client.Local, release client.Release) error {
	list, err := c.Controllers.List(ctx, &warrenv1.ListControllersRequest{})
	if err != nil {
		return err
	}
	failure := client.Unanswered(nil)
	copies := 0
	for _, controller := range list.GetControllers() {
		name := printable(controller.GetName())
		meter := &copyMeter{out: a.err}
		err := release.Upload(ctx, c, controller.GetId(), func(stored int64) {
			if isTerminal(a.err) {
				meter.replace(fmt.Sprintf("Uploading to %s: %d%%", name, 100*stored/release.Size), true)
			}
		})
		meter.replace("", false)
		switch f := fault.Of(err); {
		case err == nil:
			copies++
			if !a.json {
				a.say("Uploaded %s to %s.", size(uint64(release.Size)), name)
			}
		case f.Kind == fault.Denied:
			return err
		case len(list.GetControllers()) == 1:
			return fault.New(f.Kind, "upload to %s: %w", name, err)
		default:
			failure = fault.New(f.Kind, "no controller took the packages; %s: %w", name, err)
			a.say("warning: %s has no copy: %s", name, printable(f.Message))
		}
	}
	if copies == 0 {
		return failure
	}
	return nil
}
