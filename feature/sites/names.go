package sites

import (
	"fmt"
	"os"

	"warren/feature/sites/resolver"
	"warren/fleet/job"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/statedir"
	"warren/node/view"
	"warren/session/detach"
)

func (st *Sites) hostsFile() resolver.HostsFile {
	h := resolver.HostsFile{Path: resolver.SystemHosts, Node: st.machine.ID}
	if st.machine.Options.HostFiles {
		h.Unconfined = detach.Files
	}
	return h
}

// newNamePublisher removes the names that an earlier run left in the hosts file, and returns the
// publisher of the mesh's DNS names.
func (st *Sites) newNamePublisher() *resolver.Publisher {
	if err := st.hostsFile().Remove(); err != nil {
		st.machine.Log.Warn("names of an earlier run may be left in the hosts file", "err", err)
	}

	cfg := resolver.Config{Want: resolver.Resolver(st.machine.Options.Names), Hosts: st.hostsFile(), ResolvConf: "/etc/resolv.conf", Log: st.machine.Log.With("part", "names")}
	if st.router.InKernel() {
		cfg.Device = st.router.Device()
	}
	return resolver.NewPublisher(cfg, st.machine.Shown())
}

func (st *Sites) namesPart() host.Part {
	return host.Part{
		Name: "names", Run: st.names.Run, Problems: st.namesProblems,
		Apply: func(view.Now, plan.Plan) error {
			st.names.Apply(st.machine.Shown())
			return nil
		},
	}
}

func (st *Sites) namesProblems() []problem.Problem {
	err := st.names.Trouble()
	if err == nil {
		return nil
	}
	return []problem.Problem{{
		Code: problem.NamesUnresolved, Severity: problem.Warning, Target: problem.Here, Args: []string{err.Error()},
		Summary: "other programs on this machine cannot resolve the mesh's names: " + err.Error(),
		Hint:    "use systemd-resolved or make /etc/hosts writable; to do without names, warren up --names off",
	}}
}

// RemoveNames removes from /etc/hosts the names that the node of dir left there when it was killed.
// While that node runs, it does nothing.
func RemoveNames(dir platform.Dir) error {
	if key, err := statedir.At(dir).NodeKey(); err == nil && !dir.Answers() {
		return resolver.HostsFile{Path: resolver.SystemHosts, Node: key.ID()}.Remove()
	}
	return nil
}

// runNamesHelper runs "warren remove-names DIR", which is the ExecStopPost command of the systemd
// unit. For any other command line, ours is false.
func runNamesHelper(args []string, _ func() []job.Action) (code int, ours bool) {
	if len(args) != 3 || args[1] != "remove-names" {
		return 0, false
	}
	if err := RemoveNames(platform.Dir(args[2])); err != nil {
		fmt.Fprintf(os.Stderr, "warren: %v\n", err)
		return 1, true
	}
	return 0, true
}
