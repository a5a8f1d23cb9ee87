package inventory

import (
	"context"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/retry"
)

// maxSent bounds the owner's log.
const maxSent = 1000

// Private tells that the collector reports no more than Preview.
func (c *Collector) Private() bool { return c.cfg.Private }

// Preview reads all that a private machine ever reports, and sends nothing. Owners
// have agreed to these fields: another one needs their consent again.
func (c *Collector) Preview(ctx context.Context) *fleetv1.Inventory {
	system := c.platform.operatingSystem()
	return &fleetv1.Inventory{
		Sharing:      fleetv1.Sharing_SHARING_ON,
		AgentVersion: tidyText(c.cfg.Version),
		Os: &fleetv1.OperatingSystem{
			Name: tidyText(system.Name), Version: tidyText(system.Version), PrettyName: tidyText(system.PrettyName), Kernel: tidyText(system.Kernel),
		},
		DiskEncrypted: c.platform.systemEncrypted(ctx),
		ScreenLock:    c.platform.screenLock(ctx, c.cfg.OwnerUID),
	}
}

// Share acts on the answer of a private machine's owner now, as Run does from
// time to time, and gives the log of what was sent, the newest first. Safe for
// concurrent use.
func (c *Collector) Share(ctx context.Context) []*fleetv1.SentInventory {
	select {
	case c.sharing <- struct{}{}:
		defer func() { <-c.sharing }()
	case <-ctx.Done():
		return nil
	}
	var log fleetv1.SharingStatus
	if !c.store.message(sentFile, &log) {
		log.Reset()
	}
	if inv := c.agreed(ctx); inv != nil && ctx.Err() == nil && !proto.Equal(inv, c.shared) {
		if err := c.put(fleet.Inventory, inv); err != nil {
			c.log.Warn("the inventory was not queued", "err", err)
			return log.Sent
		}
		c.shared = inv
		log.Sent = append([]*fleetv1.SentInventory{{Time: time.Now().UnixMilli(), Inventory: inv}}, log.Sent[:min(len(log.Sent), maxSent-1)]...)
		c.store.setMessage(sentFile, &log)
	}
	if err := c.store.flush(); err != nil {
		c.log.Warn("the log of what was shared was not stored; it is kept in memory", "err", err)
	}
	return log.Sent
}

// agreed is what the owner's answer lets this machine send; nil is nothing.
func (c *Collector) agreed(ctx context.Context) *fleetv1.Inventory {
	if c.cfg.Sharing == nil {
		return nil
	}
	var inv *fleetv1.Inventory
	if c.cfg.Sharing() == fleetv1.Sharing_SHARING_ON {
		inv = c.Preview(ctx)
	}
	if c.cfg.Sharing() == fleetv1.Sharing_SHARING_OFF { // perhaps only since the reading began
		inv = &fleetv1.Inventory{Sharing: fleetv1.Sharing_SHARING_OFF}
	}
	return inv
}

func (c *Collector) runPrivate(ctx context.Context) {
	for {
		c.Share(ctx)
		if !retry.Pause(ctx, 15*time.Minute) {
			return
		}
	}
}

// screenLock reports whether each of GNOME and KDE that is installed locks the
// user's idle screen. It asks their own tools, as that user.
func (m machine) screenLock(ctx context.Context, uid int) (locks *bool) {
	m, ok := m.as(uid)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	ask := func(name string, args ...string) (answer string) {
		err := m.run(ctx, lines(func(line []byte) { answer = string(line) }), name, args...)
		ok = ok && err == nil
		return answer
	}
	if m.has("/usr/bin/gnome-shell") {
		locks = new(ask("gsettings", "get", "org.gnome.desktop.screensaver", "lock-enabled") == "true" &&
			ask("gsettings", "get", "org.gnome.desktop.session", "idle-delay") != "uint32 0")
	}
	if m.has("/usr/bin/plasmashell") && (locks == nil || *locks) {
		tool := pick(m.has("/usr/bin/kreadconfig6"), "kreadconfig6", "kreadconfig5")
		locks = new(ask(tool, "--file", "kscreenlockerrc", "--group", "Daemon", "--key", "Autolock", "--default", "true") == "true")
	}
	return pick(ok, locks, nil)
}

// as is the machine with programs that run as a local user other than root.
func (m machine) as(uid int) (machine, bool) {
	users, _ := m.table("/etc/passwd", 7)
	i := slices.IndexFunc(users, func(u []string) bool { return u[2] == strconv.Itoa(uid) })
	if uid == 0 || i < 0 {
		return m, false
	}
	command := m.command
	m.command = func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := command(ctx, name, args...)
		if cmd != nil {
			cmd.Env = []string{"HOME=" + users[i][5], "LC_ALL=C.UTF-8"}
			runAs(cmd, uint32(uid), uint32(number(users[i][3])))
		}
		return cmd
	}
	return m, true
}
