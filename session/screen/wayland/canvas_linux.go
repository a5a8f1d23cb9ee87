package wayland

import (
	"image"
	"math"
	"strconv"
	"sync"

	"warren/internal/safetext"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/raster"
	"warren/session/screen/wayland/compositor"
	"warren/session/screen/words"
)

// canvas runs in the helper, the child process that captures a Wayland desktop for the node
// (warren's agent). It joins the monitors' frames into one picture, in memory that both processes
// share, and reports the changes to the node. It implements compositor.Sink.
type canvas struct {
	node    *channel
	picture raster.Picture
	// monitors never change once the capture runs.
	monitors []screen.Monitor
	complete chan struct{} // closed when each monitor has been painted

	mu      sync.Mutex
	painted map[int]bool
	pointer image.Point
}

// setMonitors lays out the monitors in the shared memory, and clears the picture.
func (c *canvas) setMonitors(memory []byte, monitors []compositor.Monitor) error {
	size, placed := arrangeMonitors(monitors)
	if !isSupportedSize(size) || len(placed) > screen.MaxMonitors {
		return &screen.Unavailable{Said: words.TooLarge.Say(strconv.Itoa(size.X), strconv.Itoa(size.Y))}
	}

	c.picture = raster.Picture{Pix: memory[:4*size.X*size.Y], Stride: 4 * size.X, Size: size}
	clear(c.picture.Pix)
	c.monitors = placed
	c.painted = map[int]bool{}
	c.complete = make(chan struct{})
	return nil
}

// arrangeMonitors places each monitor on the picture at its full resolution. Positions are
// multiplied by the largest scale, so that monitors with a smaller one leave gaps instead of being
// overlapped.
func arrangeMonitors(monitors []compositor.Monitor) (size image.Point, placed []screen.Monitor) {
	// A monitor's Place is in the compositor's logical coordinates, and its Size is in pixels.
	var logicalBounds image.Rectangle
	var scale float64
	for _, m := range monitors {
		logicalBounds = logicalBounds.Union(m.Place)
		scale = max(scale, float64(m.Size.X)/float64(max(1, m.Place.Dx())), float64(m.Size.Y)/float64(max(1, m.Place.Dy())))
	}

	for _, m := range monitors {
		place := m.Place.Min.Sub(logicalBounds.Min)
		corner := image.Pt(int(math.Round(float64(place.X)*scale)), int(math.Round(float64(place.Y)*scale)))
		bounds := image.Rectangle{Max: m.Size}.Add(corner)
		name := safetext.Cut(m.Name, maxName)
		placed = append(placed, screen.Monitor{Name: name, Bounds: bounds, Primary: m.Primary})
		size = image.Pt(max(size.X, bounds.Max.X), max(size.Y, bounds.Max.Y))
	}
	return size, placed
}

// unpaintedMonitors lists the monitors that have not been painted yet.
func (c *canvas) unpaintedMonitors() (names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for i, m := range c.monitors {
		if !c.painted[i] {
			names = append(names, m.Name)
		}
	}
	return names
}

// locatePixel maps a pixel of the picture to a monitor and a pixel of that monitor. A pixel in a
// gap maps to the nearest monitor.
func (c *canvas) locatePixel(at image.Point) (monitor int, pixel image.Point) {
	nearest := math.MaxInt
	for i, m := range c.monitors {
		b := m.Bounds
		inside := image.Pt(max(b.Min.X, min(at.X, b.Max.X-1)), max(b.Min.Y, min(at.Y, b.Max.Y-1)))
		off := inside.Sub(at)
		if distance := off.X*off.X + off.Y*off.Y; distance < nearest {
			nearest = distance
			monitor = i
			pixel = inside.Sub(b.Min)
		}
	}
	return monitor, pixel
}

// Paint copies a monitor's frame into the picture, and reports the areas that have changed.
func (c *canvas) Paint(monitor int, picture raster.Picture, changed image.Rectangle) {
	bounds := c.monitors[monitor].Bounds
	target := raster.Picture{Pix: c.picture.Pix[bounds.Min.Y*c.picture.Stride+4*bounds.Min.X:], Stride: c.picture.Stride, Size: bounds.Size()}
	damage := target.Update(picture, changed.Intersect(image.Rectangle{Max: target.Size})) // what really differs
	for i := range damage {
		damage[i] = damage[i].Add(bounds.Min)
	}
	if len(damage) > 0 {
		c.node.send(report{Damage: damage})
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.painted[monitor] {
		c.painted[monitor] = true
		if len(c.painted) == len(c.monitors) {
			close(c.complete)
		}
	}
}

// Pointer reports the pointer's position, given within a monitor, if it has moved.
func (c *canvas) Pointer(monitor int, at image.Point) {
	at = at.Add(c.monitors[monitor].Bounds.Min)
	c.mu.Lock()
	moved := at != c.pointer
	c.pointer = at
	c.mu.Unlock()

	if moved {
		c.node.send(report{Pointer: &at})
	}
}

// Cursor reports a new cursor shape, unless it is too large for the node to accept.
func (c *canvas) Cursor(shape screen.Cursor) {
	if max(shape.Size.X, shape.Size.Y) <= maxCursorSide {
		c.node.send(report{Cursor: &shape})
	}
}

// Copied reports the desktop's new clipboard content.
func (c *canvas) Copied(content copies.Content) { c.node.send(report{Copy: content}) }

// Note passes on a message for the technician.
func (c *canvas) Note(s words.Sentence) { c.node.send(report{Note: s}) }
