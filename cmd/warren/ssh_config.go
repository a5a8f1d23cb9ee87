package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/sshconfig"
	"warren/node/client"
	"warren/node/fault"
)

// matchWait bounds how long a node that hangs can delay ssh to another host.
const matchWait = 2 * time.Second

type sshConfigJSON struct {
	Config string   `json:"config"`
	Hosts  []string `json:"hosts"`
	// Conflicts gives, for each device whose name you already use for a host, the file that has it. `--install`
	// leaves those devices out of `hosts`.
	Conflicts  map[string]string `json:"conflicts"`
	KnownHosts string            `json:"known_hosts"`
	UserConfig string            `json:"user_config"`
	Included   string            `json:"included"`
	Changed    bool              `json:"changed"`
	DryRun     bool              `json:"dry_run"`
}

// sshSetup is one run of ssh-config.
type sshSetup struct {
	*app
	dryRun    bool
	files     sshconfig.Files
	config    sshconfig.Config
	conflicts map[string]string // by device, the file that has a host of its name
}

func newSSHConfig(a *app) *cobra.Command {
	var install, uninstall bool
	var match string
	s := &sshSetup{app: a, conflicts: map[string]string{}}
	cmd := &cobra.Command{
		Use:   "ssh-config",
		Short: "Make ssh, scp, rsync and git reach devices by name",
		Long: `Print an OpenSSH configuration with which ssh, and every tool that uses it,
reaches devices by name. It takes no sshd, key or password: the policy decides.

--install includes it in ~/.ssh/config, and on a terminal you are offered that.
Once is enough, also for devices that join later. A name that you already use for
another host keeps its meaning; that device is DEVICE.MESH.internal.

An adopted host is HOST.SITE.MESH.internal. There you log in to its own sshd.`,
		Example: "  warren ssh-config --install\n  warren ssh-config > mesh.conf && ssh -F mesh.conf web-1",
		Args:    noArgs,
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		err := s.locate()
		switch {
		case cmd.Flags().Changed("match"):
			if err != nil || !s.matches(ctx, c, strings.ToLower(match)) {
				return exitCode(fault.NotFound)
			}
			return nil
		case err != nil:
			return err
		case install && uninstall:
			return fault.New(fault.Invalid, "--install and --uninstall cannot be used together")
		case uninstall:
			return s.uninstall()
		}
		if err := s.load(ctx, c); err != nil {
			return err
		}
		if install {
			return s.install()
		}
		return s.print()
	})
	cmd.Flags().BoolVar(&install, "install", false, "include the configuration in ~/.ssh/config")
	cmd.Flags().BoolVar(&uninstall, "uninstall", false, "remove it from ~/.ssh/config")
	cmd.Flags().BoolVar(&s.dryRun, "dry-run", false, "show what would change, and write nothing")
	cmd.Flags().StringVar(&match, "match", "", "exit with 0 if this host name means a device (ssh runs this)")
	return cmd
}

func (s *sshSetup) locate() error {
	dir, err := s.dir()
	if err != nil {
		return err
	}
	s.files, err = sshconfig.Locate(string(dir))
	s.config.State = string(dir)
	s.config.HostKey = s.files.HostKey
	return err
}

func (s *sshSetup) matches(ctx context.Context, c *client.Local, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, matchWait)
	defer cancel()
	names, err := c.Care.Names(ctx, &warrenv1.NamesRequest{})
	return err == nil && slices.Contains(names.GetDevices(), host) && s.files.ReadHosts().Find(host) == ""
}

// load asks the node for the mesh and its devices, and sees to the host key.
func (s *sshSetup) load(ctx context.Context, c *client.Local) error {
	names, err := c.Care.Names(ctx, &warrenv1.NamesRequest{})
	if err != nil {
		return err
	}
	status, err := c.Node.Status(ctx, &warrenv1.StatusRequest{})
	if err != nil {
		return err
	}
	s.config.Mesh, s.config.Devices = status.GetMesh(), slices.Sorted(slices.Values(names.GetDevices()))
	s.warnWithoutTechnician(ctx, c, status.GetNode().GetName())
	hosts := s.files.ReadHosts()
	s.config.PinPort = hosts.HasGlobalPort
	for _, name := range s.config.Devices {
		if file := hosts.Find(name); file != "" {
			s.conflicts[name] = file
		}
	}
	if s.config.Program, err = programPath(); err != nil {
		return err
	}
	if !s.config.MatchesNewDevices() {
		s.say("%s, so devices that join later are only %s until you run this again.", sshconfig.NoNewDevicesReason, sshconfig.FullName("DEVICE", s.config.Mesh))
	}
	if !s.dryRun {
		_, err = sshconfig.EnsureHostKey(s.files.HostKey)
	}
	return err
}

func (s *sshSetup) warnWithoutTechnician(ctx context.Context, c *client.Local, machine string) {
	here := func(t *warrenv1.Technician) bool { return t.GetNode() == machine && !t.GetRevoked() }
	if r, err := c.Node.Technicians(ctx, &warrenv1.TechniciansRequest{}); err == nil && !slices.ContainsFunc(r.GetTechnicians(), here) {
		s.say("warning: no technician works from this machine, so devices will refuse ssh from here; try: again on the machine that you joined from as a technician")
	}
}

func (s *sshSetup) print() error {
	text, err := s.config.Text()
	if err != nil {
		return err
	}
	if s.json {
		return s.report(text, false)
	}
	if _, err := fmt.Fprint(s.out, text); err != nil {
		return err
	}
	if s.interactive() && columns(s.out) > 0 && !s.dryRun {
		if s.confirm(fmt.Sprintf("\nInclude this in %s, so that ssh DEVICE works?", s.files.UserConfig())) == nil {
			return s.install()
		}
		s.say("Not installed. To do that later: %s ssh-config --install", s.self())
	}
	for _, name := range slices.Sorted(maps.Keys(s.conflicts)) {
		s.say("%s is also a host in %s. With this configuration it means the device.", name, s.conflicts[name])
	}
	return nil
}

func (s *sshSetup) install() error {
	s.config.Devices = slices.DeleteFunc(s.config.Devices, func(name string) bool { return s.conflicts[name] != "" })
	text, err := s.config.Text()
	if err != nil {
		return err
	}
	changed, err := s.files.Install(text, s.dryRun)
	switch {
	case err != nil:
		return err
	case s.json:
		return s.report(text, changed)
	case !changed:
		s.say("%s is up to date.", s.files.UserConfig())
	case s.dryRun:
		fmt.Fprint(s.out, text)
		s.say("Would write this to %s and include it in %s.", s.files.Included, s.files.UserConfig())
	default:
		s.say("Installed in %s. ssh, scp, rsync and git now reach the devices of %s by name: ssh USER@DEVICE", s.files.UserConfig(), s.config.Mesh)
	}
	for _, name := range slices.Sorted(maps.Keys(s.conflicts)) {
		s.say("%s is already a host in %s and stays so. For the device: ssh %s", name, s.conflicts[name], sshconfig.FullName(name, s.config.Mesh))
	}
	return nil
}

func (s *sshSetup) uninstall() error {
	changed, err := s.files.Uninstall(s.dryRun)
	switch {
	case err != nil:
		return err
	case s.json:
		return s.report("", changed)
	case !changed:
		s.say("This mesh is not installed in %s.", s.files.UserConfig())
	case s.dryRun:
		s.say("Would remove %s and its Include line in %s.", s.files.Included, s.files.UserConfig())
	default:
		s.say("Removed this mesh from %s.", s.files.UserConfig())
	}
	return nil
}

func (s *sshSetup) report(text string, changed bool) error {
	// JSON of ssh-config: With `--match` it prints nothing.
	return s.printJSON(sshConfigJSON{
		Config: text, Hosts: nonNil(s.config.Devices), Conflicts: s.conflicts, Changed: changed, DryRun: s.dryRun,
		KnownHosts: sshconfig.KnownHostsPath(s.files.HostKey), UserConfig: s.files.UserConfig(), Included: s.files.Included,
	})
}

// programPath is this program's absolute path. It prefers a link in PATH to its
// target, which may move with the next upgrade.
func programPath() (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find this program: %w", err)
	}
	if link, err := exec.LookPath("warren"); err == nil && filepath.IsAbs(link) {
		if target, _ := filepath.EvalSymlinks(link); target == program {
			return link, nil
		}
	}
	return program, nil
}
