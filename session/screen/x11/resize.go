//go:build linux

package x11

import (
	"errors"
	"fmt"
	"image"
	"slices"
	"strings"

	"github.com/jezek/xgb/randr"
	"github.com/jezek/xgb/xproto"

	"warren/session/screen"
	"warren/session/screen/words"
)

// isVirtualOutput reports whether a RandR output's name shows that no physical monitor is attached,
// as with Xvfb, the dummy driver, VNC servers and virtual machines.
func isVirtualOutput(output string) bool {
	for _, p := range []string{"screen", "dummy", "vnc", "virtual", "rdp"} {
		if strings.HasPrefix(strings.ToLower(output), p) {
			return true
		}
	}
	return false
}

// Resize fits the display to a remote technician's window, with RandR. It resizes only displays
// with a single, virtual output. Otherwise it returns a screen.Unable error, whose message tells
// the technician why.
func (d *Display) Resize(size image.Point) error {
	if !d.hasExtension(extRandR) {
		return screen.Unable(words.NoResize.Say())
	}
	if size == d.size {
		return nil
	}

	return d.runRequests(func() error {
		res, err := randr.GetScreenResourcesCurrent(d.Conn, d.screen.Root).Reply()
		if err != nil {
			return err
		}
		output, info, err := d.singleVirtualOutput(res)
		if err != nil {
			return err
		}

		r, err := randr.GetScreenSizeRange(d.Conn, d.screen.Root).Reply()
		if err != nil {
			return err
		}
		w := uint16(min(max(size.X, int(r.MinWidth), 64), int(r.MaxWidth)))
		h := uint16(min(max(size.Y, int(r.MinHeight), 64), int(r.MaxHeight)))

		mode, err := d.findOrCreateMode(res, output, info, w, h)
		if err != nil {
			return err
		}
		return d.applyMode(res, output, info, mode, w, h)
	})
}

// singleVirtualOutput returns the output in use. It fails unless there is exactly one, and that one
// is virtual.
func (d *Display) singleVirtualOutput(res *randr.GetScreenResourcesCurrentReply) (output randr.Output, info *randr.GetOutputInfoReply, err error) {
	for _, o := range res.Outputs {
		i, err := randr.GetOutputInfo(d.Conn, o, res.ConfigTimestamp).Reply()
		if err != nil {
			return 0, nil, err
		}
		if i.Crtc == 0 {
			continue
		}
		if info != nil {
			return 0, nil, screen.Unable(words.SeveralMonitors.Say())
		}
		output = o
		info = i
	}

	switch {
	case info == nil:
		return 0, nil, screen.Unable(words.FixedSize.Say())
	case !isVirtualOutput(string(info.Name)):
		return 0, nil, screen.Unable(words.RealMonitor.Say(string(info.Name)))
	}
	return output, info, nil
}

// findOrCreateMode returns a video mode of w by h pixels that the output can use.
func (d *Display) findOrCreateMode(res *randr.GetScreenResourcesCurrentReply, output randr.Output, info *randr.GetOutputInfoReply, w, h uint16) (randr.Mode, error) {
	name := fmt.Sprintf("warren-%dx%d", w, h)
	names := res.Names // all modes' names, concatenated
	for _, m := range res.Modes {
		modeName := string(names[:min(int(m.NameLen), len(names))])
		names = names[len(modeName):]
		if m.Width != w || m.Height != h {
			continue
		}
		// A mode that the output does not have yet is added only if warren has created it.
		if !slices.Contains(info.Modes, randr.Mode(m.Id)) {
			if modeName != name {
				continue
			}
			return randr.Mode(m.Id), randr.AddOutputModeChecked(d.Conn, output, randr.Mode(m.Id)).Check()
		}
		return randr.Mode(m.Id), nil
	}

	// The timings mean nothing without a monitor, but servers require them to be in ascending
	// order.
	m := randr.ModeInfo{
		Width: w, Height: h, DotClock: 60 * (uint32(w) + 3) * (uint32(h) + 3),
		HsyncStart: w + 1, HsyncEnd: w + 2, Htotal: w + 3, VsyncStart: h + 1, VsyncEnd: h + 2, Vtotal: h + 3,
		NameLen: uint16(len(name)),
	}
	made, err := randr.CreateMode(d.Conn, d.screen.Root, m, name).Reply()
	if err != nil {
		return 0, screen.Unable(words.RefusedSize.Say())
	}
	if err := randr.AddOutputModeChecked(d.Conn, output, made.Mode).Check(); err != nil {
		return 0, screen.Unable(words.RefusedSize.Say())
	}
	return made.Mode, nil
}

// applyMode changes the mode and the screen size while the server is grabbed, and deletes warren's
// unused modes. If the server refuses a step, the previous configuration is restored.
func (d *Display) applyMode(res *randr.GetScreenResourcesCurrentReply, output randr.Output, info *randr.GetOutputInfoReply, mode randr.Mode, w, h uint16) error {
	xproto.GrabServer(d.Conn)
	defer xproto.UngrabServer(d.Conn)

	setCRTC := func(m randr.Mode, outputs []randr.Output) error {
		r, err := randr.SetCrtcConfig(d.Conn, info.Crtc, 0, res.ConfigTimestamp, 0, 0, m, randr.RotationRotate0, outputs).Reply()
		if err == nil && r.Status != randr.SetConfigSuccess {
			err = screen.Unable(words.RefusedSize.Say())
		}
		return err
	}
	setScreenSize := func(w, h uint16) error {
		millimetres := func(pixels uint16) uint32 { return uint32(pixels) * 254 / 960 }
		return randr.SetScreenSizeChecked(d.Conn, d.screen.Root, w, h, millimetres(w), millimetres(h)).Check()
	}

	oldCRTC, err := randr.GetCrtcInfo(d.Conn, info.Crtc, res.ConfigTimestamp).Reply()
	if err != nil {
		return err
	}
	oldSize, err := xproto.GetGeometry(d.Conn, d.root).Reply()
	if err != nil {
		return err
	}

	// Turn the output off first, because the screen cannot be made smaller than an active mode.
	if err := setCRTC(0, nil); err != nil {
		return err
	}
	if setScreenSize(w, h) != nil {
		return errors.Join(screen.Unable(words.RefusedSize.Say()), setCRTC(oldCRTC.Mode, oldCRTC.Outputs))
	}
	if setCRTC(mode, []randr.Output{output}) != nil {
		return errors.Join(screen.Unable(words.RefusedSize.Say()), setScreenSize(oldSize.Width, oldSize.Height), setCRTC(oldCRTC.Mode, oldCRTC.Outputs))
	}

	names := res.Names
	for _, m := range res.Modes {
		modeName := string(names[:min(int(m.NameLen), len(names))])
		names = names[len(modeName):]
		if id := randr.Mode(m.Id); id != mode && strings.HasPrefix(modeName, "warren-") {
			randr.DeleteOutputMode(d.Conn, output, id)
			randr.DestroyMode(d.Conn, id)
		}
	}
	return nil
}
