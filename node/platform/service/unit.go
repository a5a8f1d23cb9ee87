package service

import (
	"fmt"
	"strings"

	"warren/node/platform"
)

// Name is the name of the node's systemd unit. File is its path when an administrator installs it,
// and PackageFile its path when a package does (systemd.unit(5)).
const (
	Name        = "warren.service"
	File        = "/etc/systemd/system/" + Name
	PackageFile = "/usr/lib/systemd/system/" + Name
)

// PackageProgram is the path at which packages install the binary.
const PackageProgram = "/usr/bin/warren"

// After a package upgrade, needrestart restarts every service that runs an outdated file, and it
// counts a shell in a remote terminal as part of the node (/usr/share/doc/needrestart/README.md).
// RestartText, written to RestartFile, keeps it from ending the terminal in which the package
// manager runs. The installer of a new warren version restarts the node itself.
const (
	RestartFile = "/etc/needrestart/conf.d/warren.conf"
	RestartText = `# Terminals, in which packages are installed, end with the node.
$nrconf{override_rc}{qr(^warren\.service$)} = 0;
# The programs that the node carries run from memory or a deleted file, and would always look outdated.
push @{$nrconf{blacklist}}, qr(^/memfd:warren-), qr(/warren-\w+\.program-\d+);
`
)

// installHeader is the first line of a unit that "warren install" wrote, and packageHeader the
// first line of a package's unit.
const (
	installHeader = "# Written by warren install; warren uninstall removes it."
	packageHeader = "# Comes with the package; warren install writes none beside it."
)

// Unit returns the text of a unit that runs program on state folder dir. Remote terminals inherit
// some of a unit's restrictions, so it has only those that do not hinder work in a terminal: a
// technician who is granted root must get a fully working root.
func Unit(program string, dir platform.Dir) string { return renderUnit(installHeader, program, dir) }

// PackageUnit returns the text of the unit that packages ship.
func PackageUnit() string { return renderUnit(packageHeader, PackageProgram, systemFolder) }

func renderUnit(header, program string, dir platform.Dir) string {
	folder := "StateDirectory=warren\nStateDirectoryMode=0711"
	mounts := ""
	if dir != systemFolder {
		folder = "ReadWritePaths=" + quotePath(string(dir))
		mounts = "\nRequiresMountsFor=" + quotePath(string(dir))
	}

	return strings.NewReplacer(
		"MARK", header,
		"PROGRAM", quotePath(program),
		"DIR", quotePath(string(dir)),
		"MEMBER", escapeSpecifiers(dir.Path("member")), // exists once the machine has joined a mesh
		"HELD", quotePath(dir.Held()), // records the keyboard keys pressed in remote desktops
		"FOLDER", folder,
		"MOUNTS", mounts,
		"CAPABILITIES", strings.Join(capabilities, " "),
	).Replace(unitTemplate)
}

// systemFolder is the folder that StateDirectory=warren creates.
const systemFolder = platform.Dir("/var/lib/warren")

// escapeSpecifiers keeps systemd from expanding % specifiers in a path.
func escapeSpecifiers(path string) string { return strings.ReplaceAll(path, "%", "%%") }

// quotePath keeps systemd from expanding or splitting a path (systemd.syntax(7)).
func quotePath(path string) string {
	if !strings.ContainsAny(path, " \t\"'\\$%") {
		return path
	}
	path = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `$$`).Replace(escapeSpecifiers(path))
	return fmt.Sprintf(`"%s"`, path)
}

// capabilities lists root's capabilities, except for those that neither the node nor a terminal
// needs: loading BPF programs, overriding mandatory access control and turning accounting off.
// Packages that are installed from a terminal load modules and AppArmor profiles, and smartctl
// needs raw I/O to read the health of SATA disks.
var capabilities = []string{ //nolint:gochecknoglobals // a list of words
	"CAP_NET_ADMIN", "CAP_NET_BIND_SERVICE", "CAP_NET_RAW", "CAP_NET_BROADCAST",
	"CAP_SETUID", "CAP_SETGID", "CAP_SETPCAP", "CAP_SETFCAP", "CAP_KILL",
	"CAP_CHOWN", "CAP_FOWNER", "CAP_FSETID", "CAP_DAC_OVERRIDE", "CAP_DAC_READ_SEARCH", "CAP_LINUX_IMMUTABLE", "CAP_MKNOD",
	"CAP_SYS_ADMIN", "CAP_SYS_CHROOT", "CAP_SYS_PTRACE", "CAP_SYS_NICE", "CAP_SYS_RESOURCE", "CAP_SYS_TIME", "CAP_SYS_TTY_CONFIG",
	"CAP_SYS_MODULE", "CAP_SYS_RAWIO", "CAP_MAC_ADMIN", "CAP_SYSLOG", "CAP_IPC_LOCK", "CAP_IPC_OWNER", "CAP_LEASE", "CAP_AUDIT_WRITE",
}

// unitTemplate has upper-case placeholders, which renderUnit replaces.
const unitTemplate = `MARK
[Unit]
Description=warren mesh node
# Not network-online.target: where one of several cables is out it comes minutes
# late, and the node copes with a network that comes later.
After=network.target nss-user-lookup.target
# However often it has ended, it is started again.
StartLimitIntervalSec=0
# Nothing to run before warren init or warren join.
ConditionPathExists=MEMBERMOUNTS

[Service]
Type=notify
ExecStart=PROGRAM --state DIR up --host-files
# Waiting for approval takes as long as people take.
TimeoutStartSec=infinity
TimeoutStopSec=20
# However the node ends, no key stays down that a technician held.
ExecStopPost=-PROGRAM let-go-of-keys HELD
# Nor do its names stay in /etc/hosts, which is read-only without the +.
ExecStopPost=-+PROGRAM remove-names DIR
# Whatever ends it but somebody who means to (0), and what can never work:
# invalid options (2), revoked (3), no mesh (4). A panic is none of these.
Restart=always
RestartSec=2
RestartPreventExitStatus=0 2 3 4
# The node ends its terminals by itself, and says so to both sides. What people
# have left running from them lives on, as under sshd.
KillMode=process
# A program that takes all memory in a terminal is no reason to end the node.
OOMPolicy=continue
# A controller keeps connections to all machines. This is the default since
# systemd 240; the node raises its own soft limit, and terminals get 1024.
LimitNOFILE=1024:524288

# The node's own files, and nothing else, take writes of the node. --host-files
# opens terminals outside of this: there whoever is root can install packages.
FOLDER
# The node's socket is here while its own folder is on a full or read-only disk.
# Those of other nodes may be here too.
RuntimeDirectory=warren
RuntimeDirectoryPreserve=yes
ProtectSystem=strict
ProtectHome=read-only
PrivateTmp=yes
ProtectControlGroups=yes
ProtectKernelTunables=yes
RemoveIPC=yes
KeyringMode=private

# What follows binds terminals as well. Not set, each with its reason:
# NoNewPrivileges, RestrictSUIDSGID   sudo and su in a terminal; packages with set-uid programs
# User, DynamicUser                   terminals run as whoever is granted, root included
# PrivateDevices, DevicePolicy        /dev/net/tun for the tunnels; disks, in a terminal
# PrivateNetwork, IPAddressDeny       the mesh
# RestrictAddressFamilies             diagnosis in a terminal: packet captures, Bluetooth, CAN
# RestrictNamespaces                  leaving this view of the files for a terminal; containers there
# MemoryDenyWriteExecute              JavaScript, Java and others in a terminal compile as they run
# SystemCallArchitectures, ...Filter  32-bit and special programs in a terminal
# ProtectClock, ProtectHostname       setting both in a terminal
# ProtectKernelLogs, ProcSubset       dmesg and ps in a terminal
# LockPersonality, RestrictRealtime   gdb, setarch and chrt in a terminal
# UMask                               files made in a terminal
# TasksMax, limits                    terminals share them
TasksMax=infinity
# Without BPF programs. From a root terminal systemd-run loads those.
CapabilityBoundingSet=CAPABILITIES

[Install]
WantedBy=multi-user.target
`
