package main

import (
	"context"
	"errors"
	"io/fs"

	"github.com/spf13/pflag"

	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

// firstStart holds the flags with which up founds or joins a mesh, as a container has to.
type firstStart struct {
	mesh, link, name string
}

func (f *firstStart) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.mesh, "init", "", "at the first start only: create a mesh with this `name`")
	flags.StringVar(&f.link, "join", "", "at the first start only: join with this invite `link`")
	flags.StringVar(&f.name, "name", "", "with --init or --join: name of this machine in the mesh (default: its host name)")
}

// enter founds or joins the mesh, unless the state folder already has one.
func (f *firstStart) enter(ctx context.Context, a *app, d platform.Dir) error {
	switch {
	case f.mesh != "" && f.link != "":
		return fault.New(fault.Invalid, "a machine either creates a mesh or joins one").Try("one of --init and --join")
	case f.mesh == "" && f.link == "":
		return nil
	}
	files := statedir.At(d)
	if _, err := files.Member(); !errors.Is(err, fs.ErrNotExist) {
		return nil // the node reports a record that it cannot read
	}

	if f.link != "" {
		ctx, stop := untilSignal(ctx) // not for creating a mesh, whose questions Ctrl-C has to end
		defer stop()
		return a.join(ctx, files, f.link, joinOptions{name: f.name, unattended: true, installing: true})
	}
	_, err := a.found(d, enrol.Founding{Mesh: f.mesh, Node: f.name}, "")
	return err
}
