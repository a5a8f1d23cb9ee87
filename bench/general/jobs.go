package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/bench/baseline"
	"warren/bench/benchmesh"
	"warren/demo"
)

const (
	rowRun          = "a command on 50 nodes"
	rowRunSSH       = "the same, against parallel ssh over open connections"
	rowRunAnsible   = "the same, against `ansible -f 50`"
	rowRunSimulated = "a command on 1,000 simulated devices"

	// maxRounds keeps below the 30 jobs that a machine takes in an hour.
	maxRounds = 25
	// runWord is what the command prints.
	runWord = "answered"
)

func jobSteps() []step {
	return []step{
		{"real nodes", 20 * time.Minute, []string{rowRun, rowRunSSH, rowRunAnsible}, onRealNodes},
		{"simulated devices", 5 * time.Minute, []string{rowRunSimulated}, onSimulatedDevices},
	}
}

// tool runs the command on all machines, and gives what they printed.
type tool struct {
	name string
	took sample
	run  func() ([]byte, error)
}

func onRealNodes(ctx context.Context, r *run, out *report) (err error) {
	hosts := make([]string, 50)
	if r.quick {
		hosts = hosts[:2]
	}
	for i := range hosts {
		hosts[i] = fmt.Sprint("kiosk-", i+1)
	}
	if r.mesh, err = benchmesh.Start(ctx, r.warren, r.short, len(hosts)); err != nil {
		return err
	}
	if err := r.keepOneAdmin(ctx); err != nil {
		return err
	}
	if r.sshd, err = startSSH(ctx, r.short); err != nil {
		return err
	}
	config, err := r.openMasters(ctx, hosts)
	if err != nil {
		return err
	}
	warren := &tool{name: "warren", run: func() ([]byte, error) {
		return r.mesh.Command(ctx, append(append([]string{"run", "--yes"}, hosts...), "--", "echo", runWord)...).Output()
	}}
	ssh := &tool{name: "ssh", run: func() ([]byte, error) { return parallelSSH(ctx, config, hosts) }}
	ansible := &tool{name: "ansible", run: func() ([]byte, error) { return r.ansible(ctx, config, hosts).Output() }}
	for round := range min(r.reps, maxRounds) + 1 { // the first warms up
		for _, c := range []*tool{warren, ssh, ansible} {
			began := time.Now()
			printed, err := c.run()
			if failed := (*exec.ExitError)(nil); errors.As(err, &failed) {
				return fmt.Errorf("%s: %w\n%s%s", c.name, err, printed, failed.Stderr)
			}
			if n := strings.Count(string(printed), runWord); err != nil || n != len(hosts) {
				return errors.Join(err, fmt.Errorf("%s: %d of %d machines answered", c.name, n, len(hosts)))
			}
			if round > 0 {
				c.took.add(time.Since(began))
			}
		}
	}
	version, _ := baseline.SSHVersion(ctx)
	text, _ := exec.CommandContext(ctx, "ansible", "--version").Output()
	first, _, _ := strings.Cut(string(text), "\n")
	r.baselines = append(r.baselines, version, strings.NewReplacer("[", "", "]", "").Replace(first))
	ours := warren.took
	out.add(rowRun, ours.String(), "", "under 2 s", atMost(ours.median().Seconds(), 2, "%.2f s"))
	out.add(rowRunSSH, ours.String(), "ssh: "+ssh.took.String(), "at most 1.0 of ssh", atMost(ratio(ours.median(), ssh.took.median()), 1, "%.2f"))
	out.add(rowRunAnsible, ours.String(), "Ansible: "+ansible.took.String(), "at most 0.1 of Ansible", atMost(ratio(ours.median(), ansible.took.median()), 0.1, "%.3f"))
	return nil
}

// keepOneAdmin removes the demo's founder: with two admins, a job for so many
// machines would need both.
func (r *run) keepOneAdmin(ctx context.Context) error {
	// The founder's last task in the demo is to make the third voter.
	err := benchmesh.Within(ctx, 2*time.Minute, func() error {
		var controllers []struct{ Voter bool }
		err := r.mesh.Ask(ctx, &controllers, "controllers")
		select { // for the demo to hear of it too
		case <-ctx.Done():
		case <-time.After(2 * time.Second):
		}
		if err == nil && slices.Contains(controllers, struct{ Voter bool }{false}) {
			return errors.New("the demo has not made all controllers voters")
		}
		return err
	})
	if err != nil {
		return err
	}
	var people []struct{ Name, Node string }
	if err := r.mesh.Ask(ctx, &people, "technicians"); err != nil {
		return err
	}
	for _, p := range people {
		if p.Node != demo.TechnicianNode {
			return r.mesh.Ask(ctx, nil, "technicians", "remove", p.Name, "--yes")
		}
	}
	return nil
}

// openMasters opens a shared connection to the sshd under each host's name, and
// gives the configuration that uses them.
func (r *run) openMasters(ctx context.Context, hosts []string) (string, error) {
	config := filepath.Join(r.short, "ssh_many")
	text := fmt.Sprintf("Include %s\nControlMaster auto\nControlPersist 5m\nControlPath %s/%%n.control\n", filepath.Join(r.short, "ssh_config"), r.short)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return "", err
	}
	for _, host := range hosts {
		if err := exec.CommandContext(ctx, "ssh", "-F", config, host, "true").Run(); err != nil {
			return "", fmt.Errorf("open a shared connection: %w", err)
		}
		r.tidy = append(r.tidy, func() {
			_ = exec.CommandContext(context.WithoutCancel(ctx), "ssh", "-F", config, "-O", "exit", host).Run()
		})
	}
	return config, nil
}

func parallelSSH(ctx context.Context, config string, hosts []string) ([]byte, error) {
	var g errgroup.Group
	printed := make([]string, len(hosts))
	for i, host := range hosts {
		g.Go(func() error {
			out, err := exec.CommandContext(ctx, "ssh", "-F", config, host, "echo", runWord).Output()
			printed[i] = string(out)
			return err
		})
	}
	err := g.Wait()
	return []byte(strings.Join(printed, "")), err
}

// ansible is tuned as its manual advises: pipelining, the open connections, and no
// search for Python.
func (r *run) ansible(ctx context.Context, config string, hosts []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "ansible", "all", "-i", strings.Join(hosts, ",")+",", "-f", "50", "-m", "command", "-a", "echo "+runWord)
	home := filepath.Join(r.short, "ansible")
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "ANSIBLE_SSH_ARGS=-F "+config, "ANSIBLE_PIPELINING=1", "ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3",
		"ANSIBLE_HOME="+home, "ANSIBLE_LOCAL_TEMP="+home, "ANSIBLE_REMOTE_TEMP="+home, "ANSIBLE_SSH_CONTROL_PATH_DIR="+home)
	return cmd
}
