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

// maxSentLogEntries bounds the log of sent inventories that is kept for the machine's owner.
const maxSentLogEntries = 1000

// Private reports whether the machine belongs to its user (BYOD). The collector then reports only
// the fields that Preview returns.
func (c *Collector) Private() bool { return c.cfg.Private }

// Preview returns everything that a private machine ever reports, and sends nothing. Owners have
// agreed to exactly these fields, so adding a field needs their consent again.
func (c *Collector) Preview(ctx context.Context) *fleetv1.Inventory {
	system := c.platform.operatingSystem()
	return &fleetv1.Inventory{
		Sharing:      fleetv1.Sharing_SHARING_ON,
		AgentVersion: sanitiseText(c.cfg.Version),
		Os: &fleetv1.OperatingSystem{
			Name: sanitiseText(system.Name), Version: sanitiseText(system.Version), PrettyName: sanitiseText(system.PrettyName), Kernel: sanitiseText(system.Kernel),
		},
		DiskEncrypted: c.platform.systemEncrypted(ctx),
		ScreenLock:    c.platform.locksScreen(ctx, c.cfg.OwnerUID),
	}
}

// Share immediately sends the inventory that the owner of a private machine allows, if it has
// changed. Run does the same periodically. Share returns the log of sent inventories, the newest
// first. It is safe for concurrent use.
func (c *Collector) Share(ctx context.Context) []*fleetv1.SentInventory {
	select {
	case c.shareLock <- struct{}{}:
		defer func() { <-c.shareLock }()
	case <-ctx.Done():
		return nil
	}

	var status fleetv1.SharingStatus
	if !c.store.getMessage(sentFile, &status) {
		status.Reset()
	}

	if inv := c.allowedInventory(ctx); inv != nil && ctx.Err() == nil && !proto.Equal(inv, c.lastShared) {
		if err := c.putInOutbox(fleet.Inventory, inv); err != nil {
			c.log.Warn("the inventory was not queued", "err", err)
			return status.Sent
		}
		c.lastShared = inv
		status.Sent = append([]*fleetv1.SentInventory{{Time: time.Now().UnixMilli(), Inventory: inv}}, status.Sent[:min(len(status.Sent), maxSentLogEntries-1)]...)
		c.store.setMessage(sentFile, &status)
	}

	if err := c.store.flush(); err != nil {
		c.log.Warn("the log of what was shared was not stored; it is kept in memory", "err", err)
	}
	return status.Sent
}

// allowedInventory returns the inventory that the owner's answer allows this machine to send. It
// returns nil if the owner has not answered.
func (c *Collector) allowedInventory(ctx context.Context) *fleetv1.Inventory {
	if c.cfg.Sharing == nil {
		return nil
	}

	var inv *fleetv1.Inventory
	if c.cfg.Sharing() == fleetv1.Sharing_SHARING_ON {
		inv = c.Preview(ctx)
	}
	// Ask again, because the owner may have refused while Preview ran.
	if c.cfg.Sharing() == fleetv1.Sharing_SHARING_OFF {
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

// locksScreen reports whether every installed desktop, out of GNOME and KDE, locks the user's idle
// screen. It runs the desktops' own tools as that user. It returns nil if neither desktop is
// installed, or if a tool cannot be run.
func (m machine) locksScreen(ctx context.Context, uid int) (locks *bool) {
	m, ok := m.asUser(uid)
	if !ok {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	query := func(name string, args ...string) (answer string) {
		err := m.runProgram(ctx, lineParser(func(line []byte) { answer = string(line) }), name, args...)
		ok = ok && err == nil
		return answer
	}

	if m.hasFile("/usr/bin/gnome-shell") {
		locks = new(query("gsettings", "get", "org.gnome.desktop.screensaver", "lock-enabled") == "true" &&
			query("gsettings", "get", "org.gnome.desktop.session", "idle-delay") != "uint32 0")
	}
	if m.hasFile("/usr/bin/plasmashell") && (locks == nil || *locks) {
		tool := ifElse(m.hasFile("/usr/bin/kreadconfig6"), "kreadconfig6", "kreadconfig5")
		locks = new(query(tool, "--file", "kscreenlockerrc", "--group", "Daemon", "--key", "Autolock", "--default", "true") == "true")
	}
	return ifElse(ok, locks, nil)
}

// asUser returns a copy of m that runs programs as the given local user. It returns false for root
// and for an unknown user.
func (m machine) asUser(uid int) (machine, bool) {
	users, _ := m.readTable("/etc/passwd", 7)
	i := slices.IndexFunc(users, func(u []string) bool { return u[2] == strconv.Itoa(uid) })
	if uid == 0 || i < 0 {
		return m, false
	}

	// In a row of passwd(5), field 2 is the user ID, field 3 the group ID, and field 5 the home
	// folder.
	command := m.command
	m.command = func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := command(ctx, name, args...)
		if cmd != nil {
			cmd.Env = []string{"HOME=" + users[i][5], "LC_ALL=C.UTF-8"}
			runAs(cmd, uint32(uid), uint32(parseNumber(users[i][3])))
		}
		return cmd
	}
	return m, true
}
