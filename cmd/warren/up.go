package main

import (
	"context"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"warren/docs"
	"warren/feature"
	"warren/feature/sites"
	"warren/node"
	"warren/node/api"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/platform/service"
	"warren/web"
	"warren/web/console"
)

func newUp(a *app) *cobra.Command {
	var given platform.Config
	var debug, asService bool
	var first firstStart
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run this machine's node",
		Long: `Run this machine's node in the foreground until Ctrl-C. It prints "ready" once
it is up. To start it at boot instead, use warren install.

You can also set the flags in warren.yaml in the state folder, without the
dashes, except those of the first start. Flags on the command line override the
file.

If this machine is not in a mesh, the command prints the address of a page that
creates one, provided it runs in a terminal or with --console.`,
		Example: "  warren up\n  warren up --public hq.example.org:41820\n  warren up --loopback --listen :41900",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := a.dir()
			if err != nil {
				return err
			}
			if asService {
				return service.Run(cmd.Context(), d, func(ctx context.Context, log io.Writer, sessions <-chan struct{}) error {
					a.streams = streams{out: log, err: log}
					return a.up(ctx, cmd, d, given, debug, sessions)
				})
			}
			if err := first.enter(cmd.Context(), a, d); err != nil {
				return err
			}
			ctx, stop := untilSignal(cmd.Context())
			defer stop()
			return a.up(ctx, cmd, d, given, debug, nil)
		},
	}
	f := cmd.Flags()
	f.StringVar(&given.Listen, "listen", platform.DefaultListen, "UDP and TCP address; relays also use the next three ports")
	f.IntVar(&given.ListenTLS, "listen-tls", 0, "accept TLS on one more TCP port, such as 443")
	f.StringVar(&given.Ingress, "ingress", "", "pass browsers' connections for TECHNICIAN.DOMAIN on to that technician's machine; takes the DOMAIN")
	f.IntVar(&given.ClientsPort, "clients-port", 51820, "UDP port for stock WireGuard clients, on a gateway that has some")
	f.StringSliceVar(&given.Public, "public", nil, "HOST:PORT at which others can reach this machine from anywhere; repeatable")
	f.BoolVar(&given.Loopback, "loopback", false, "stay on this machine: loopback addresses only, no kernel interface")
	f.StringVar(&given.Tun, "tun", "auto", "how to run the tunnel: auto, kernel or userspace")
	f.StringVar(&given.Names, "names", "auto", "how other programs resolve the mesh's names: auto, resolved, hosts or off")
	f.StringVar(&given.Console, "console", platform.DefaultConsole, "address of the console, on this machine only")
	f.StringVar(&given.API, "api", "", "for a service account: serve the HTTP API at this address on loopback, such as 127.0.0.1:7781")
	f.StringVar(&given.Proxy, "proxy", "", "web proxy for controllers and relays, or off (default: that of join or install, else $HTTPS_PROXY)")
	f.Bool("accept-routes", true, "reach the LANs of sites through their gateways; =false refuses their routes")
	f.BoolVar(&given.HostFiles, "host-files", false, "let terminals see all files even if the service manager restricts the node")
	f.StringVar(&given.DesktopUser, "desktop-user", "", "user that virtual displays run as, if the machine has no display; without root only your own")
	f.IntVar(&given.SampleSeconds, "sample-seconds", 60, "seconds between two readings of this machine's series, 5 to 60")
	f.IntVar(&given.JobsPerHour, "jobs-per-hour", 30, "how many new jobs this machine accepts in an hour; 0 is the default")
	f.StringArrayVar(&given.WatchCertificates, "watch-certificates", nil, "report when the certificates in these files expire: a path or pattern; repeatable")
	f.StringArrayVar(&given.WatchBackups, "watch-backups", nil, "report how old the newest of these files is: a path or pattern; repeatable")
	first.add(f)
	f.BoolVar(&debug, "debug", false, "log more")
	f.BoolVar(&asService, "service", false, "run under the service manager of Windows or macOS; warren install sets this")
	a.completeFlag(cmd, "tun", oneOf("auto", "kernel", "userspace"))
	a.completeFlag(cmd, "names", oneOf("auto", "resolved", "hosts", "off"))
	return cmd
}

// up runs the node of d until ctx ends.
func (a *app) up(ctx context.Context, cmd *cobra.Command, d platform.Dir, given platform.Config, debug bool, sessions <-chan struct{}) error {
	if platform.Missed(d) && !cmd.Flags().Changed("console") {
		return fault.New(fault.NotFound, "you have no node of your own; %s runs one on this machine", platform.Admin).Try("%s", platform.StartSystemNode)
	}
	up, err := platform.ReadConfig(d.Config())
	if err != nil {
		return err
	}
	overlay(cmd, &up, given)
	level := slog.LevelInfo
	if debug {
		level = slog.LevelDebug
	}
	return a.run(ctx, node.Config{
		Dir: d, Up: up, Console: consoleServer, Begin: a.begins(up), Name: hostName(), Version: version, SessionChanges: sessions,
		Ready: func() {
			a.say("ready")
			service.Notify("READY=1", "STATUS=ready")
		},
		Helper:  []string{platform.Program(), os.Args[0]},
		Waiting: func() { service.Notify("READY=1", "STATUS=waiting for approval; see warren status") },
		Log:     slog.New(slog.NewTextHandler(a.err, &slog.HandlerOptions{Level: level})),
	})
}

// overlay puts the flags that were given over what the file says.
func overlay(cmd *cobra.Command, up *platform.Config, given platform.Config) {
	f := cmd.Flags()
	if f.Changed("listen") {
		up.Listen = given.Listen
	}
	if f.Changed("listen-tls") {
		up.ListenTLS = given.ListenTLS
	}
	if f.Changed("ingress") {
		up.Ingress = given.Ingress
	}
	if f.Changed("clients-port") {
		up.ClientsPort = given.ClientsPort
	}
	if f.Changed("public") {
		up.Public = given.Public
	}
	if f.Changed("loopback") {
		up.Loopback = given.Loopback
	}
	if f.Changed("tun") {
		up.Tun = given.Tun
	}
	if f.Changed("proxy") {
		up.Proxy = given.Proxy
	}
	if f.Changed("names") {
		up.Names = given.Names
	}
	if accept, err := f.GetBool("accept-routes"); err == nil && f.Changed("accept-routes") {
		up.RefuseRoutes = !accept
	}
	if f.Changed("host-files") {
		up.HostFiles = given.HostFiles
	}
	if f.Changed("desktop-user") {
		up.DesktopUser = given.DesktopUser
	}
	if f.Changed("sample-seconds") {
		up.SampleSeconds = given.SampleSeconds
	}
	if f.Changed("jobs-per-hour") {
		up.JobsPerHour = given.JobsPerHour
	}
	if f.Changed("watch-certificates") {
		up.WatchCertificates = given.WatchCertificates
	}
	if f.Changed("watch-backups") {
		up.WatchBackups = given.WatchBackups
	}
	if f.Changed("console") {
		up.Console = given.Console
	}
	if f.Changed("api") {
		up.API = given.API
	}
}

// begins tells where a person may found a mesh by a page: only where somebody
// looks, or asked for the page.
func (a *app) begins(up platform.Config) func(url string) {
	if up.Console == "" && !a.interactive() || platform.MayBe("controller") != nil {
		return nil
	}
	if os.Getenv("JOURNAL_STREAM") != "" { // systemd's journal, which others read
		return func(string) {
			a.say("This machine is not in a mesh yet. To create one in your browser, run sudo warren console.")
		}
	}
	return func(url string) {
		a.say("This machine is not in a mesh yet. To create one in your browser,")
		a.say("open %s", url)
		a.say("The address works once, for five minutes. warren console prints a new one.")
	}
}

func (a *app) run(ctx context.Context, cfg node.Config) error {
	// A folder for programs of other users to pass through, files for nobody.
	_ = os.Chdir(string(cfg.Dir))
	cfg.Features = feature.All()
	err := node.Run(ctx, cfg)
	if err != nil { // it may have failed before it removed what a killed node had left
		_ = sites.RemoveNames(cfg.Dir)
	}
	return service.Verdict(err)
}

// consoleServer makes the console with the pages and the manual that this program carries.
func consoleServer(address string, key []byte, local *api.Local, log *slog.Logger) (node.Console, error) {
	return console.New(console.Config{Address: address, Key: key, Local: local, Pages: web.Pages(), Manual: docs.Handler(), Log: log})
}
