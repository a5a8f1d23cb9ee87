package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type nodeJSON struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Role      string   `json:"role"`
	Addresses []string `json:"addresses"`
}

type controllerJSON struct {
	Name      string `json:"name"`
	Voter     bool   `json:"voter"`
	Reachable bool   `json:"reachable"`
}

type problemJSON struct {
	// Code is stable, and new codes may be added. [The command line](cli.md#problems) explains them.
	Code string `json:"code"`
	// Severity is `critical` if something does not work, `warning` if it works less well or less safely, or
	// `info` for advice.
	Severity string `json:"severity"`
	// Target names the machine concerned, if there is one.
	Target  string `json:"target"`
	Since   string `json:"since"`
	Summary string `json:"summary"`
	Hint    string `json:"hint"`
}

type statusJSON struct {
	Mesh   string   `json:"mesh"`
	MeshID string   `json:"mesh_id"`
	Node   nodeJSON `json:"node"`
	// Ready means that the socket and the mesh's network are up. It does not need a leader.
	Ready bool `json:"ready"`
	// Leader is empty where none is known.
	Leader      string           `json:"leader"`
	Controllers []controllerJSON `json:"controllers"`
	Revision    uint64           `json:"revision"`
	PeersOnline uint32           `json:"peers_online"`
	PeersTotal  uint32           `json:"peers_total"`
	// Warnings has the problems as sentences.
	Warnings []string `json:"warnings"`
	// Problems begins with the most severe.
	Problems []problemJSON `json:"problems"`
	// PendingPhrase is there while the machine is waiting for approval.
	PendingPhrase string `json:"pending_phrase,omitempty"`
	// Support is the [level of support](byod.md#levels-of-support) of a private machine.
	Support string `json:"support,omitempty"`
	// Services lists what the policy lets a private machine reach.
	Services []string `json:"services,omitempty"`
	// Backup says in a sentence where [backups of the controller](rebuild.md) are, if this machine knows of any.
	Backup string `json:"backup,omitempty"`
}

func newStatus(a *app) *cobra.Command {
	var check bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show this machine, its mesh and current problems",
		Long: `Show this machine, its mesh, and current problems with what to do about them. To
examine this machine more closely, run warren doctor.`,
		Example: "  warren status\n  warren status --json",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			s, err := c.Node.Status(ctx, &warrenv1.StatusRequest{})
			if err != nil {
				return err
			}
			if check && (!s.GetReady() || s.GetMesh() == "" || s.GetPendingPhrase() != "") {
				return fault.New(fault.Unavailable, "the node runs, but is not ready as a member of a mesh").Try("warren status")
			}
			if a.json {
				// JSON of status.
				return a.printJSON(statusOf(s))
			}
			var waiting []claimant
			if s.GetLeader() != "" {
				waiting = a.waiting(ctx, c)
			}
			return a.printStatus(s, waiting)
		}),
	}
	cmd.Flags().BoolVar(&check, "check", false, "for health checks: exit with 6 unless the node is a member and ready")
	return cmd
}

func statusOf(s *warrenv1.StatusResponse) statusJSON {
	out := statusJSON{
		Mesh: s.GetMesh(), MeshID: s.GetMeshId(), Ready: s.GetReady(), Leader: s.GetLeader(),
		Node: nodeJSON{
			ID: s.GetNode().GetId(), Name: s.GetNode().GetName(), Role: s.GetNode().GetRole(),
			Addresses: nonNil(s.GetNode().GetAddresses()),
		},
		Controllers: []controllerJSON{}, Revision: s.GetRevision(),
		PeersOnline: s.GetPeersOnline(), PeersTotal: s.GetPeersTotal(),
		Warnings: nonNil(s.GetWarnings()), Problems: []problemJSON{}, PendingPhrase: s.GetPendingPhrase(),
		Support: s.GetSupport(), Services: s.GetServices(), Backup: s.GetControllerBackup(),
	}
	for _, p := range s.GetProblems() {
		out.Problems = append(out.Problems, problemJSON{
			Code: p.GetCode(), Severity: p.GetSeverity(), Target: p.GetTarget(), Since: stamp(millis(p.GetSince())),
			Summary: p.GetSummary(), Hint: p.GetHint(),
		})
	}
	for _, c := range s.GetControllers() {
		out.Controllers = append(out.Controllers, controllerJSON{Name: c.GetName(), Voter: c.GetVoter(), Reachable: c.GetReachable()})
	}
	return out
}

// printStatus shows a status to people, with the machines that wait for approval.
func (a *app) printStatus(s *warrenv1.StatusResponse, waiting []claimant) error {
	n := s.GetNode()
	if s.GetMesh() == "" {
		_, err := fmt.Fprintln(a.out, "This machine is not in a mesh yet. To create one in your browser, run warren console.")
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s in mesh %s (%.8s)\n", printable(n.GetName()), printable(s.GetMesh()), s.GetMeshId())
	for _, p := range s.GetProblems() {
		if p.GetSeverity() != advice {
			a.printProblem(&b, p)
		}
	}
	fmt.Fprintf(&b, "  role         %s\n", n.GetRole())
	fmt.Fprintf(&b, "  id           %s\n", n.GetId())
	fmt.Fprintf(&b, "  addresses    %s\n", strings.Join(n.GetAddresses(), ", "))
	if s.GetSupport() != "" {
		fmt.Fprintf(&b, "  support      %s\n", supportMeans(s.GetSupport()))
	}
	if s.GetSupport() == "services" {
		fmt.Fprintf(&b, "  reaches      %s\n", cmp.Or(strings.Join(s.GetServices(), ", "), "no service at present"))
	}
	if s.GetPendingPhrase() != "" {
		fmt.Fprintf(&b, "  waiting      for approval; the six words are: %s\n", s.GetPendingPhrase())
	}
	ready := "yes"
	if !s.GetReady() {
		ready = "not yet"
	}
	fmt.Fprintf(&b, "  ready        %s\n", ready)
	leader := s.GetLeader()
	if leader == "" {
		leader = "none known"
	}
	fmt.Fprintf(&b, "  leader       %s\n", printable(leader))
	var names []string
	for _, c := range s.GetControllers() {
		word := "unreachable"
		if c.GetReachable() {
			word = "reachable"
		}
		if !c.GetVoter() {
			word += ", not voting"
		}
		names = append(names, fmt.Sprintf("%s (%s)", printable(c.GetName()), word))
	}
	if len(names) == 0 {
		names = []string{"none"}
	}
	fmt.Fprintf(&b, "  controllers  %s\n", strings.Join(names, ", "))
	if s.GetControllerBackup() != "" {
		fmt.Fprintf(&b, "  backup       %s\n", printable(s.GetControllerBackup()))
	}
	fmt.Fprintf(&b, "  revision     %d\n", s.GetRevision())
	fmt.Fprintf(&b, "  peers        %d of %d online\n", s.GetPeersOnline(), s.GetPeersTotal())
	toDo := func(what, command string) {
		fmt.Fprintf(&b, "  %-11s  %s\n  %-11s  try: %s\n", "to do", printable(what), "", printable(command))
	}
	const mostListed = 5
	for _, w := range waiting[:min(len(waiting), mostListed)] {
		toDo(w.name+" is waiting for approval", w.approve)
	}
	if len(waiting) > mostListed {
		toDo(fmt.Sprintf("in all, %d machines are waiting for approval", len(waiting)), a.self()+" pending")
	}
	for _, p := range s.GetProblems() {
		if p.GetSeverity() == advice {
			a.printProblem(&b, p)
		}
	}
	_, err := fmt.Fprint(a.out, b.String())
	return err
}

// advice is the severity of what is not wrong, and could be better.
const advice = "info"

// printProblem says what is wrong, and what to do below it.
func (a *app) printProblem(b *strings.Builder, p *warrenv1.Problem) {
	word := p.GetSeverity()
	if word == advice {
		word = "advice"
	}
	fmt.Fprintf(b, "  %-11s  %s\n", word, printable(p.GetSummary()))
	if p.GetHint() != "" {
		fmt.Fprintf(b, "  %-11s  try: %s\n", "", printable(forFolder(a.root, p.GetHint())))
	}
}
