package compositor

import (
	"context"
	"fmt"
	"image"
	"math"
)

// The parts of the response to DisplayConfig.GetCurrentState, with which GNOME lists its monitors.
type (
	monitorID struct{ Connector, Vendor, Product, Serial string }

	monitorMode struct {
		ID                      string
		Width, Height           int32
		Refresh, PreferredScale float64
		Scales                  []float64
		Properties              variants
	}

	physicalMonitor struct {
		ID         monitorID
		Modes      []monitorMode
		Properties variants
	}

	// logicalMonitor is a part of the desktop, which one or several monitors show.
	logicalMonitor struct {
		X, Y       int32
		Scale      float64
		Transform  uint32
		Primary    bool
		Monitors   []monitorID
		Properties variants
	}
)

// physicalLayout is the layout mode in which positions are in pixels, whatever the scale.
const physicalLayout = uint32(2)

// readMonitors lists the monitors that are on. Of several that mirror each other it lists one.
func (m *mutter) readMonitors(ctx context.Context) (all []Monitor, err error) {
	var serial uint32
	var physical []physicalMonitor
	var logical []logicalMonitor
	var properties variants
	err = m.serviceObject(displayConfig).CallWithContext(ctx, displayConfig+".GetCurrentState", 0).Store(&serial, &physical, &logical, &properties)
	if err != nil {
		return nil, fmt.Errorf("list the monitors: %w", err)
	}

	modes := map[monitorID]image.Point{}
	for _, p := range physical {
		for _, mode := range p.Modes {
			if mode.Properties["is-current"].Value() == true {
				modes[p.ID] = image.Pt(int(mode.Width), int(mode.Height))
			}
		}
	}

	for _, l := range logical {
		if len(l.Monitors) == 0 {
			continue
		}

		size := transform(l.Transform).uprightSize(modes[l.Monitors[0]])
		scale := l.Scale
		if properties["layout-mode"].Value() == physicalLayout {
			scale = 1
		}
		place := image.Rect(0, 0, int(math.Round(float64(size.X)/scale)), int(math.Round(float64(size.Y)/scale)))
		all = append(all, Monitor{Name: l.Monitors[0].Connector, Size: size, Place: place.Add(image.Pt(int(l.X), int(l.Y))), Primary: l.Primary})
	}
	return all, nil
}

// virtualMonitor returns the monitor to create for a viewer's size, clamped to usual screen sizes.
func virtualMonitor(size image.Point) Monitor {
	if size.X == 0 || size.Y == 0 {
		size = image.Pt(1280, 720)
	}
	size = image.Pt(min(max(size.X, 800), 3840), min(max(size.Y, 600), 2160))
	return Monitor{Name: "virtual", Size: size, Place: image.Rectangle{Max: size}, Primary: true}
}
