package main

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

type publishedPackageJSON struct {
	File string `json:"file"`
	// Target says what the package is for, such as `amd64.deb` or `program`.
	Target string `json:"target"`
	SHA256 string `json:"sha256"`
	// Size is in bytes.
	Size int64 `json:"size"`
}

type publishedPackagesJSON struct {
	Version  string                 `json:"version"`
	Packages []publishedPackageJSON `json:"packages"`
	DryRun   bool                   `json:"dry_run"`
}

// addPublish gives warren update the flags --publish and --unpublish, with which it creates no job.
func (a *app) addPublish(cmd *cobra.Command) {
	publish := cmd.Flags().Bool("publish", false, "offer the packages to new machines, and update none")
	unpublish := cmd.Flags().Bool("unpublish", false, "stop offering packages to new machines")
	rollOut := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*publish && !*unpublish {
			return rollOut(cmd, args)
		}
		if err := checkPublishUsage(cmd, args, *publish); err != nil {
			return err
		}
		dry, _ := cmd.Flags().GetBool("dry-run") // the flag is there
		return a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if *unpublish {
				return a.unpublishPackages(ctx, c, dry)
			}
			return a.publishPackages(ctx, c, args, dry)
		})(cmd, args)
	}
}

func checkPublishUsage(cmd *cobra.Command, args []string, publish bool) error {
	mode := "unpublish"
	hint := "warren update --unpublish"
	if publish {
		mode = "publish"
		hint = "warren update --publish -- FILE..."
	}
	var surplus string
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && f.Name != mode && f.Name != "dry-run" {
			surplus = "--" + f.Name
		}
	})
	if cmd.ArgsLenAtDash() > 0 {
		surplus = "SELECTOR"
	}
	switch {
	case surplus != "":
		return fault.New(fault.Invalid, "--%s updates no machine, so it takes no %s", mode, surplus).Try("%s", hint)
	case publish && len(args) == 0:
		return fault.New(fault.Invalid, "FILE is missing").Try("%s", hint)
	case !publish && len(args) > 0:
		return fault.New(fault.Invalid, "--unpublish is for all packages, and takes no arguments").Try("%s", hint)
	}
	return nil
}

func (a *app) unpublishPackages(ctx context.Context, c *client.Local, dry bool) error {
	if _, err := c.Releases.Unpublish(ctx, &jobv1.UnpublishPackagesRequest{DryRun: true}); err != nil {
		return err
	}
	done := "Would stop offering packages to new machines."
	if !dry {
		if err := a.confirm("Stop offering packages? All install lines stop working."); err != nil {
			return err
		}
		if _, err := c.Releases.Unpublish(ctx, &jobv1.UnpublishPackagesRequest{}); err != nil {
			return err
		}
		done = "No packages are published now. The links in earlier install lines still work until you revoke them."
	}
	if a.json {
		// JSON of update --unpublish: `version` and `packages` are empty.
		return a.printJSON(publishedPackagesJSON{Packages: []publishedPackageJSON{}, DryRun: dry})
	}
	a.say("%s", done)
	return nil
}

func (a *app) publishPackages(ctx context.Context, c *client.Local, args []string, dry bool) error {
	files, err := localFiles(args)
	if err != nil {
		return err
	}
	release, publication, err := client.ReadInstallers(files)
	if err != nil {
		return err
	}
	// A refusal should come before the upload, which can take minutes.
	if _, err := c.Releases.Publish(ctx, &jobv1.PublishPackagesRequest{Publication: publication, DryRun: true}); err != nil {
		return err
	}
	if !dry {
		if err := a.upload(ctx, c, release); err != nil {
			return err
		}
		if _, err := c.Releases.Publish(ctx, &jobv1.PublishPackagesRequest{Publication: publication}); err != nil {
			return err
		}
	}
	out := publishedPackagesJSON{Version: publication.GetVersion(), DryRun: dry}
	var rows [][]string
	for i, p := range publication.GetPackages() {
		file := release.Files()[i]
		out.Packages = append(out.Packages, publishedPackageJSON{File: file, Target: p.GetTarget(), SHA256: p.GetSha256(), Size: p.GetSize()})
		rows = append(rows, []string{p.GetTarget(), size(uint64(p.GetSize())), file})
	}
	if a.json {
		// JSON of update --publish.
		return a.printJSON(out)
	}
	if err := a.table([]string{"FOR", "SIZE", "FILE"}, rows); err != nil {
		return err
	}
	if len(release.Skipped) > 0 {
		a.say("Left out %s that install lines do not use.", count(uint64(len(release.Skipped)), "file"))
	}
	if dry {
		a.say("Would publish warren %s.", out.Version)
		return nil
	}
	a.say("Published warren %s. Install lines for other packages no longer work. Next: %s invite", out.Version, a.self())
	return nil
}
