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
	"warren/internal/shellword"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

type initJSON struct {
	Mesh   string `json:"mesh"`
	MeshID string `json:"mesh_id"`
	Node   string `json:"node"`
	// Recovery is the file that has the recovery key.
	Recovery   string `json:"recovery"`
	Technician string `json:"technician"`
}

func newInit(a *app) *cobra.Command {
	var params enrol.Founding
	var span string
	cmd := &cobra.Command{
		Use:   "init --name MESH",
		Short: "Create a mesh on this machine",
		Long: `Create a mesh. This machine becomes its first controller, and you its first
technician, with the admin role.

On a terminal it asks for your name, offers a passphrase for your key, and saves
the mesh's recovery key to a file of your choice. It deletes its own copy of the
recovery key once you confirm that you have saved it.

Without a terminal, or with --yes, it asks nothing. You are then "owner", and
the recovery key is written to recovery.txt in the state folder. Move it off
this machine: whoever has it controls the mesh.

Next: start the node with warren up, then add machines with warren invite.`,
		Example: "  warren init --name home\n  warren init --name acme --node hq-1 --person anna",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && params.Mesh == "" {
				return fault.New(fault.Invalid, "unexpected argument %q", args[0]).Try("warren init --name %s", shellword.Quote(args[0]))
			}
			return noArgs(cmd, args)
		},
		RunE: func(*cobra.Command, []string) error {
			d, err := a.newDir()
			if err != nil {
				return err
			}
			created, err := a.found(d, params, span)
			if err != nil {
				return err
			}
			if a.json {
				// JSON of init.
				return a.printJSON(created)
			}
			a.say("You are the only admin. Add a second one in case you lose your key: %s invite --role technician --admin", a.self())
			a.say("Next: %s up", a.self())
			return nil
		},
	}
	cmd.Flags().StringVar(&params.Mesh, "name", "", "name of the mesh: letters, digits and dashes")
	cmd.Flags().StringVar(&params.Node, "node", "", "name of this machine in the mesh (default: its host name)")
	cmd.Flags().StringVar(&params.Person, "person", "", `your own name in the mesh (default: ask, or "owner" where nobody is asked)`)
	cmd.Flags().StringVar(&span, "range", "", "IPv4 range of the mesh (default: one that this machine does not use)")
	return cmd
}

// found creates a mesh in a state folder. span is its IPv4 range, or empty.
func (a *app) found(d platform.Dir, f enrol.Founding, span string) (out initJSON, err error) {
	if err := cmp.Or(platform.MayBe("controller"), enrol.MayBeFirstController()); err != nil {
		return out, err
	}
	if f.Mesh == "" {
		return out, fault.New(fault.Invalid, "the mesh needs a name").Try("warren init --name MESH")
	}
	f.Node = cmp.Or(f.Node, hostName())
	f.UID = platform.CallerUID()
	if span != "" {
		if f.Range, err = netip.ParsePrefix(span); err != nil {
			return out, fault.New(fault.Invalid, "--range %q is not a network", span).Try("--range 10.77.0.0/16")
		}
		if err := enrol.CheckRange(f.Range); err != nil {
			return out, err
		}
	}

	release, err := lockNew(d)
	if err != nil {
		return out, err
	}
	defer release()
	files := statedir.At(d)
	if err := f.Check(files); err != nil {
		return out, err
	}
	if a.asksQuestions() {
		if err := a.askFounder(&f); err != nil {
			return out, err
		}
	}

	f.Now = time.Now()
	m, err := enrol.Found(files, f)
	if err != nil {
		return out, err
	}
	out = initJSON{Mesh: m.MeshName, MeshID: m.Mesh, Node: m.Name, Technician: f.Admin(), Recovery: d.Recovery()}
	if a.json && !a.asksQuestions() {
		return out, nil
	}

	a.say("Created mesh %s. This machine is its controller %s, and you are the technician %s.", m.MeshName, m.Name, f.Admin())
	if a.asksQuestions() {
		out.Recovery = a.handOverRecoveryKey(files, m.MeshName)
	}
	if out.Recovery == d.Recovery() {
		a.say("Recovery key: %s. Move it off this machine: whoever has it controls the mesh.", d.Recovery())
	}
	return out, nil
}

// askFounder asks for the first admin's name, unless it was given, and offers a passphrase.
func (a *app) askFounder(f *enrol.Founding) (err error) {
	for f.Person == "" {
		name, err := a.ask("Your own name in mesh "+f.Mesh+"?", cmp.Or(personName(), enrol.Owner))
		if err != nil {
			return err
		}
		if name = strings.ToLower(name); enrol.CheckPerson(name) == nil {
			f.Person = name
		} else {
			a.say("A name has only letters from a to z, digits and dashes, such as anna or anna-b.")
		}
	}

	f.Passphrase, err = a.offerPassphrase()
	return err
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

// asksQuestions reports whether a person at a terminal would see a question, and has not answered
// with --yes. A script that was started from a terminal may have redirected its output.
func (a *app) asksQuestions() bool { return a.interactive() && isTerminal(a.err) && !a.yes }
