package main

import (
	"cmp"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"warren/demo"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

func newInit(a *app) *cobra.Command {
	var mesh, name, span string
	cmd := &cobra.Command{
		Use:   "init --name MESH",
		Short: "Create a mesh on this machine",
		Long: `Create a mesh. This machine becomes its first controller, and you its first
technician, "owner", with the admin role.

The recovery key is written to recovery.txt in the state folder. Move it off
this machine: whoever has it controls the mesh.

Next: start the node with warren up, then add machines with warren invite.`,
		Example: "  warren init --name home\n  warren init --name acme --node hq-1",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && mesh == "" {
				return fault.New(fault.Invalid, "unexpected argument %q", args[0]).Try("warren init --name %s", quoted(args[0]))
			}
			return noArgs(cmd, args)
		},
		RunE: func(*cobra.Command, []string) error {
			d, err := a.newDir()
			if err != nil {
				return err
			}
			m, err := a.found(d, mesh, cmp.Or(name, hostName()), span)
			if err != nil {
				return err
			}
			if a.json {
				return a.printJSON(map[string]string{
					"mesh": m.MeshName, "mesh_id": m.Mesh, "node": m.Name, "technician": enrol.Owner, "recovery": d.Recovery(),
				})
			}
			a.say("You are the only admin. Add a second one in case you lose your key: %s invite --role technician --admin", a.self())
			a.say("Next: %s up", a.self())
			return nil
		},
	}
	cmd.Flags().StringVar(&mesh, "name", "", "name of the mesh: letters, digits and dashes")
	cmd.Flags().StringVar(&name, "node", "", "name of this machine in the mesh (default: its host name)")
	cmd.Flags().StringVar(&span, "range", "", "IPv4 range of the mesh (default: one that this machine does not use)")
	return cmd
}

// found creates a mesh in a state folder. span is its IPv4 range, or empty.
func (a *app) found(d platform.Dir, mesh, node, span string) (m statedir.Member, err error) {
	if err := cmp.Or(platform.MayBe("controller"), enrol.MayBeFirstController()); err != nil {
		return m, err
	}
	if mesh == "" {
		return m, fault.New(fault.Invalid, "the mesh needs a name").Try("warren init --name MESH")
	}
	f := enrol.Founding{Mesh: mesh, Node: node, UID: platform.CallerUID(), Now: time.Now()}
	if span != "" {
		if f.Range, err = netip.ParsePrefix(span); err != nil {
			return m, fault.New(fault.Invalid, "--range %q is not a network", span).Try("--range 10.77.0.0/16")
		}
		if err := enrol.CheckRange(f.Range); err != nil {
			return m, err
		}
	}

	release, err := lockNew(d)
	if err != nil {
		return m, err
	}
	defer release()
	if m, err = enrol.Found(statedir.At(d), f); err != nil || a.json {
		return m, err
	}
	a.say("Created mesh %s. This machine is its controller %s, and you are the technician %s.", m.MeshName, m.Name, enrol.Owner)
	a.say("Recovery key: %s. Move it off this machine: whoever has it controls the mesh.", d.Recovery())
	return m, nil
}

// newDir is dir for a machine that is to be in a mesh from now on. A shell that
// worked in a demo may still name the demo's folder, which goes with the demo.
func (a *app) newDir() (platform.Dir, error) {
	d, err := a.dir()
	if err == nil && a.state == "" && string(d) == filepath.Join(demo.DefaultDir(), demo.TechnicianNode) {
		return "", fault.New(fault.Conflict, "WARREN_STATE still names the folder of the demo, %s", d).Try("unset WARREN_STATE")
	}
	return d, err
}

// lockNew makes the state folder and locks it against other processes.
func lockNew(d platform.Dir) (func(), error) {
	if err := d.Create(); err != nil {
		return nil, err
	}
	return platform.Lock(d)
}

// hostName is this machine's host name in the form device names have.
func hostName() string {
	h, err := os.Hostname()
	if err != nil {
		h = ""
	}
	h, _, _ = strings.Cut(strings.ToLower(h), ".")
	if h = label(h); h == "" {
		return "node"
	}
	return h
}

// label is lower-case text in the form that names of machines and people have;
// empty where nothing of it is left.
func label(s string) string {
	s = strings.Trim(strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9', r == '-':
			return r
		}
		return '-'
	}, s), "-")
	return strings.Trim(s[:min(len(s), 63)], "-")
}
