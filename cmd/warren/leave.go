package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sites"
	"warren/node/client"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/statedir"
)

type leftJSON struct {
	Mesh string `json:"mesh"`
	// State is the state folder.
	State  string `json:"state"`
	DryRun bool   `json:"dry_run"`
	// Name and `id` are those of the machine that has left.
	Name string `json:"name"`
	ID   string `json:"id"`
	// Local means that only the keys here were deleted, and the mesh was not told.
	Local bool `json:"local"`
}

func newLeave(a *app) *cobra.Command {
	var dry, local bool
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Remove this machine from the mesh and delete its keys",
		Long: `Remove this machine from the mesh and delete its keys. This works offline too; a
running node tells the other members first, as far as it can reach them.

If this machine is a copy of another one, use --local. It deletes the keys here
and leaves the original in the mesh. Without it, both are removed.`,
		Example: "  warren leave\n  warren leave --dry-run\n  warren leave --local",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := a.dir()
			if err != nil {
				return err
			}
			h := statedir.At(d)
			m, err := h.Member()
			key, kerr := h.NodeKey()
			if errors.Is(err, fs.ErrNotExist) && errors.Is(kerr, fs.ErrNotExist) {
				return fault.New(fault.NotFound, "this machine is not in a mesh").Try("--state DIR, if another node is meant")
			}
			out := leftJSON{Mesh: m.MeshName, State: string(d), DryRun: dry, Name: enrol.NameOf(h), Local: local}
			who := printable(out.Name)
			if kerr == nil {
				out.ID = key.ID().String()
				who = fmt.Sprintf("%s (%s)", who, key.ID().Short())
			}
			lost := ""
			if !local {
				lost = a.warnOfLoss(enrol.LastOf(h), printable(out.Name), printable(m.MeshName))
			}
			if !dry {
				question := fmt.Sprintf("Remove %s from mesh %s%s, and delete its keys here?", who, printable(m.MeshName), lost)
				if local {
					question = fmt.Sprintf("Delete the keys of %s here, and leave it in mesh %s?", who, printable(m.MeshName))
				} else if copied := a.copied(cmd.Context(), d); copied != "" {
					a.say("%s. This removes both.", copied)
				}
				if err := a.confirm(question); err != nil {
					return err
				}
				release, err := stopNode(cmd.Context(), d, !local)
				if err != nil {
					return err
				}
				defer release()
				a.cleanUp(cmd.Context(), d)
				if err := h.Leave(); err != nil {
					return err
				}
			}
			switch {
			case a.json:
				// JSON of leave.
				return a.printJSON(out)
			case dry && local:
				a.say("Would delete the keys in %s; %s would stay in the mesh.", d, who)
			case dry:
				a.say("Would leave mesh %s and delete the keys in %s.", printable(m.MeshName), d)
			case local:
				a.say("Deleted the keys in %s; %s stays in the mesh.", d, who)
			default:
				a.say("Left the mesh and deleted the keys in %s.", d)
			}
			if _, err := os.Stat(d.ControllerBackups()); err == nil {
				a.say("The encrypted backups of the mesh's controller stay in %s. Delete them once nobody needs them.", d.ControllerBackups())
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would happen, change nothing")
	cmd.Flags().BoolVar(&local, "local", false, "only delete the keys here; for a copy of another machine")
	return cmd
}

// cleanUp removes from the system what a node that was killed has left. A failure stops
// no command.
func (a *app) cleanUp(ctx context.Context, d platform.Dir) {
	if err := sites.RemoveNames(d); err != nil {
		a.say("Remove warren's block from /etc/hosts by hand: %v.", err)
	}
	if err := sites.UndoForwarding(ctx, d); err != nil {
		a.say("This gateway's forwarding rules stay until the machine restarts: %v.", err)
	}
}

// warnOfLoss says what the mesh loses for good when this machine leaves it, and
// how to keep it. The words it gives are for the question.
func (a *app) warnOfLoss(last enrol.Last, name, mesh string) string {
	var lost []string
	if last.Controller {
		lost = append(lost, "controller")
		a.say("%s is the only controller of mesh %s. Once it has left, nobody can ever change anything in this mesh again.", name, mesh)
		if last.Spare != "" {
			a.say("To keep the mesh, first let another controller vote: %s controllers add %s", a.self(), printable(last.Spare))
		} else {
			a.say("To keep the mesh, first add another controller (%s invite --role controller) and let it vote (%s controllers add NAME).", a.self(), a.self())
		}
	}
	if last.Admin != "" {
		lost = append(lost, "admin")
		a.say("%s, the only admin of mesh %s, works from this machine. Without an admin, nobody can approve machines or change access.", printable(last.Admin), mesh)
		a.say("To keep an admin, first add another one on another machine: %s invite --role technician --admin", a.self())
	}
	if len(lost) == 0 {
		return ""
	}
	return ", which then has no " + strings.Join(lost, " and no ")
}

// copied says that another machine runs with the keys of this one, where its node
// knows; empty else.
func (a *app) copied(ctx context.Context, d platform.Dir) string {
	if !d.Answers() {
		return ""
	}
	c := client.NewLocal(d)
	defer c.Close()
	s, err := c.Node.Status(ctx, &warrenv1.StatusRequest{})
	if err != nil {
		return "" // leaving goes on without
	}
	for _, p := range s.GetProblems() {
		if p.GetCode() == string(problem.Copied) && p.GetTarget() == s.GetNode().GetName() {
			return printable(p.GetSummary())
		}
	}
	return ""
}
