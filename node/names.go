package node

import (
	"fmt"
	"os"

	"warren/mesh/engine"
	"warren/node/names"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/statedir"
	"warren/node/view"
	"warren/session/detach"
)

func (d *daemon) hostsFile() names.HostsFile {
	h := names.HostsFile{Path: names.SystemHosts, Node: d.key.ID()}
	if d.cfg.Up.HostFiles {
		h.Unconfined = detach.Files
	}
	return h
}

func (m *member) openNames() *names.Publisher {
	cfg := names.Config{Want: names.Resolver(m.cfg.Up.Names), Hosts: m.hostsFile(), ResolvConf: "/etc/resolv.conf", Log: m.log.With("part", "names")}
	if m.engine.Mode() == engine.ModeKernel {
		cfg.Device = m.engine.Device()
	}
	return names.NewPublisher(cfg, m.view.Now().Log)
}

func (m *member) namesPart() part {
	return part{
		name: "names", run: m.names.Run, problems: m.namesProblems,
		apply: func(now view.Now, _ plan.Plan) error { m.names.Apply(now.Log); return nil },
	}
}

func (m *member) namesProblems() []problem.Problem {
	err := m.names.Trouble()
	if err == nil {
		return nil
	}
	return []problem.Problem{{
		Code: problem.NamesUnresolved, Severity: problem.Warning, Target: problem.Here, Args: []string{err.Error()},
		Summary: "other programs on this machine cannot resolve the mesh's names: " + err.Error(),
		Hint:    "use systemd-resolved or make /etc/hosts writable; to do without names, warren up --names off",
	}}
}

// RemoveNames takes out of /etc/hosts what the node of dir left there when it was
// killed. While that node runs, it does nothing.
func RemoveNames(dir platform.Dir) error {
	if key, err := statedir.At(dir).NodeKey(); err == nil && !dir.Answers() {
		return names.HostsFile{Path: names.SystemHosts, Node: key.ID()}.Remove()
	}
	return nil
}

// runNamesHelper is the unit's ExecStopPost.
func runNamesHelper(args []string) (code int, ours bool) {
	if len(args) != 3 || args[1] != "remove-names" {
		return 0, false
	}
	if err := RemoveNames(platform.Dir(args[2])); err != nil {
		fmt.Fprintf(os.Stderr, "warren: %v\n", err)
		return 1, true
	}
	return 0, true
}
