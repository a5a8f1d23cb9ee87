//go:build linux

package x11

import (
	"image"
	"strings"

	"github.com/jezek/xgb/dpms"
	"github.com/jezek/xgb/xproto"

	"warren/internal/safetext"
	"warren/session/screen"
)

// queryMonitors returns the display's monitors, clipped to size. If the server reports none, the
// whole display counts as one monitor.
func (d *Display) queryMonitors(size image.Point) (out []screen.Monitor, err error) {
	whole := image.Rectangle{Max: size}
	add := func(name string, r image.Rectangle, primary bool) {
		if r = r.Intersect(whole); !r.Empty() && len(out) < screen.MaxMonitors {
			out = append(out, screen.Monitor{Name: name, Bounds: r, Primary: primary})
		}
	}

	if d.hasRandR15 {
		all, err := d.getMonitors()
		if err != nil {
			return nil, err
		}
		for _, m := range all[:min(len(all), screen.MaxMonitors)] { // limited because each name costs a round trip
			add(d.monitorName(m.name), m.bounds, m.primary)
		}
	}

	if len(out) == 0 {
		add("screen", whole, true)
	}
	return out, nil
}

// wakeScreen ends the server's screen saver, and switches the monitors on. A screen locker stays.
func (l *link) wakeScreen() {
	xproto.ForceScreenSaver(l.Conn, xproto.ScreenSaverReset)
	if l.openExtension("DPMS") == nil {
		dpms.ForceLevel(l.Conn, dpms.DPMSModeOn) // the server refuses it if monitors never sleep
	}
}

// maxMonitorName limits a monitor's name, in bytes, because any program can set the name.
const maxMonitorName = 64

func (d *Display) monitorName(a xproto.Atom) string {
	r, err := xproto.GetAtomName(d.Conn, a).Reply()
	if err != nil {
		return "monitor"
	}
	return safetext.Cut(r.Name, maxMonitorName)
}

// isXwayland reports whether the server is Xwayland. Older versions lack the XWAYLAND extension,
// but can be recognised by the names of their outputs.
func (d *Display) isXwayland() (bool, error) {
	if !d.hasRandR15 {
		return false, nil
	}

	all, err := d.getMonitors()
	if err != nil {
		return false, err
	}
	for _, m := range all[:min(len(all), screen.MaxMonitors)] {
		if strings.HasPrefix(d.monitorName(m.name), extXwayland) {
			return true, nil
		}
	}
	return false, nil
}
