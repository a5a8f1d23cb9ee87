package video

import (
	"fmt"
	"image"
	"time"

	"warren/session/screen/codec"
	"warren/session/screen/words"
)

// A remote desktop normally sends repainted areas (damage) to the viewer, the technician's page, as
// tiles: rectangles of losslessly compressed pixels. That costs too much for an area that changes
// constantly, such as a film, so this file chooses such an area for lossy video. All times called
// now are durations since the session's start.

const (
	// cellSize is the side of the square cells in which motion is counted, in pixels.
	cellSize = 64
	// Motion and bandwidth are counted over a window of one second, which is divided into slots.
	slots        = 10
	slotDuration = 100 * time.Millisecond
	window       = slots * slotDuration
	// movingSlots is in how many slots of the window a cell must be painted to count as moving: at
	// least five times a second, for at least half a second.
	movingSlots = 6
	// movingSlotsEager is the lower threshold that applies if the viewer has asked for video.
	movingSlotsEager = 3
	// minArea is the smallest region worth a video, in pixels.
	minArea = 200 * 200
	// idleTimeout is how long the region must stay unpainted before it returns to tiles.
	idleTimeout = 400 * time.Millisecond
	// minHold is how long a choice lasts at least, unless the region becomes idle.
	minHold = time.Second
	// maxTileRate is the bandwidth that tiles may use on any link, in bytes a second. maxTileShare
	// is the fraction of the viewer's limit that they may use.
	maxTileRate  = 12_000_000 / 8
	maxTileShare = 0.6
	// slowLinkRate is the rate, in bytes a second, below which AV1 is worth its slow start.
	slowLinkRate = 1_500_000 / 8
)

// Wish is the encoding mode that the viewer has asked for.
type Wish int

// The encoding modes.
const (
	Auto Wish = iota
	Lossless
	Video
)

// Link describes the connection to the viewer.
type Link struct {
	// Rate is the highest recent delivery rate, in bytes a second, or zero if unknown. It equals
	// the link's capacity when tiles fall behind.
	Rate float64
	// Most is the viewer's bandwidth limit, in bytes a second, or zero for no limit.
	Most float64
}

// Choice says how the picture is currently encoded.
type Choice struct {
	// Region is the part that is sent as video. If it is empty, everything is lossless.
	Region image.Rectangle
	Codec  codec.Codec
	// Kbit is the rate that the video should have.
	Kbit int
	// Why explains the choice to the technician.
	Why words.Sentence
}

// Chooser decides which region of one picture is sent as video instead of lossless tiles, from how
// often its cells are painted and how much bandwidth the tiles use.
type Chooser struct {
	size     image.Point
	columns  int
	painted  []uint16          // per cell, a bit for each slot in which it was painted; bit 0 is newest
	moving   []bool            // per cell, the result of markMoving
	todo     []int             // scratch space for takeCluster
	clusters []image.Rectangle // scratch space for mainRegion
	mode     Wish

	slot   int64       // the number of the current slot
	bytes  [slots]int  // sent as tiles in each slot
	behind [slots]bool // some damage could not be sent in that slot

	current   Choice
	coverAll  bool // the region covers all motion, because the tiles outside it cost too much
	chosenAt  time.Duration
	paintedAt time.Duration // when the region was last painted
}

// New makes a Chooser for a picture of a size.
func New(size image.Point) *Chooser {
	columns := (size.X + cellSize - 1) / cellSize
	rows := (size.Y + cellSize - 1) / cellSize
	return &Chooser{
		size: size, columns: columns, painted: make([]uint16, columns*rows), moving: make([]bool, columns*rows),
		chosenAt: -minHold, current: Choice{Why: losslessReason(Auto)},
	}
}

// losslessReason returns the message that tells the technician that the picture is lossless, either
// by default or at their request.
func losslessReason(mode Wish) words.Sentence {
	if mode == Lossless {
		return words.ExactAsked.Say()
	}
	return words.Exact.Say()
}

// Wish sets the encoding mode that the viewer has asked for.
func (c *Chooser) Wish(w Wish) { c.mode = w }

// advanceSlots slides the window forward to now.
func (c *Chooser) advanceSlots(now time.Duration) {
	for n := int64(now / slotDuration); c.slot < n; c.slot++ {
		if n-c.slot > slots { // after a long pause, one pass over the window clears it
			c.slot = n - slots - 1
		}
		at := (c.slot + 1) % slots
		c.bytes[at] = 0
		c.behind[at] = false
		for i := range c.painted {
			c.painted[i] = c.painted[i] << 1 & (1<<slots - 1)
		}
	}
}

// Painted records damage, in picture coordinates. A cell counts only if at least a quarter of it is
// painted, so that a blinking cursor is not taken for video.
func (c *Chooser) Painted(now time.Duration, r image.Rectangle) {
	c.advanceSlots(now)
	r = r.Intersect(image.Rectangle{Max: c.size})
	if r.Empty() {
		return
	}

	if r.Overlaps(c.current.Region) {
		c.paintedAt = now
	}
	for y := r.Min.Y / cellSize; y*cellSize < r.Max.Y; y++ {
		for x := r.Min.X / cellSize; x*cellSize < r.Max.X; x++ {
			whole := c.cellRect(x, y)
			part := whole.Intersect(r)
			if part.Dx()*part.Dy()*4 >= whole.Dx()*whole.Dy() {
				c.painted[y*c.columns+x] |= 1
			}
		}
	}
}

func (c *Chooser) cellRect(x, y int) image.Rectangle {
	return image.Rect(x*cellSize, y*cellSize, x*cellSize+cellSize, y*cellSize+cellSize).Intersect(image.Rectangle{Max: c.size})
}

// Sent records the size of a frame of tiles, and whether some damage did not fit into it.
func (c *Chooser) Sent(now time.Duration, bytes int, behind bool) {
	c.advanceSlots(now)
	at := c.slot % slots
	c.bytes[at] += bytes
	c.behind[at] = c.behind[at] || behind
}

// Choose updates the choice and returns it.
func (c *Chooser) Choose(now time.Duration, link Link) Choice {
	c.advanceSlots(now)
	if c.current.Region.Empty() {
		c.maybeStartVideo(now, link)
	} else {
		c.reviewVideo(now, link)
	}
	return c.current
}

// maybeStartVideo chooses a video region if a large enough area moves, and either tiles cost too
// much or the viewer has asked for video.
func (c *Chooser) maybeStartVideo(now time.Duration, link Link) {
	c.current.Why = losslessReason(c.mode)
	if c.mode == Lossless {
		return
	}

	minSlots := movingSlots
	if c.mode == Video {
		minSlots = movingSlotsEager
	}
	c.markMoving(minSlots)
	region := c.mainRegion()
	if area(region) < minArea {
		return
	}

	reason, behind, costly := c.tilesTooCostly(link)
	switch {
	case c.mode == Video:
		reason = words.VideoAsked.Say()
	case now-c.chosenAt < minHold, !costly:
		return
	}

	// Use VP9, unless the link is known to be slow. Its measured rate shows that only while tiles
	// lag.
	c.current = Choice{Region: region, Why: reason, Codec: codec.VP9, Kbit: videoBitrate(link, 0)}
	limit := link.usableRate()
	hasViewerLimit := link.Most > 0
	isLimited := behind || hasViewerLimit
	if isLimited && limit > 0 && limit < slowLinkRate {
		c.current.Codec = codec.AV1
	}

	c.coverAll = false
	c.resetCosts(now)
	c.paintedAt = now
}

// reviewVideo ends the running video, or adjusts its region and bit rate.
func (c *Chooser) reviewVideo(now time.Duration, link Link) {
	switch {
	case c.mode == Lossless, now-c.paintedAt >= idleTimeout:
		c.stopVideo(now)
		return
	case now-c.chosenAt < minHold:
		return
	}

	c.current.Kbit = videoBitrate(link, c.current.Kbit)
	c.markMoving(movingSlots)
	allMotion := c.movingBounds()
	if allMotion.Empty() { // painted, but seldom or little
		c.markMoving(movingSlotsEager)
		if c.movingBounds().Empty() {
			c.stopVideo(now)
		}
		return
	}

	// Cover only the main cluster of motion, unless the tiles for the rest cost too much as well.
	if _, _, costly := c.tilesTooCostly(link); costly {
		c.coverAll = true
	}
	if area(allMotion)*2 < area(c.current.Region) {
		c.coverAll = false
	}

	region := allMotion
	if !c.coverAll {
		region = c.mainRegion()
	}

	// The region grows to take in new motion, and shrinks once the motion covers less than half of
	// it.
	grown := region.Union(c.current.Region)
	switch {
	case area(region)*2 < area(c.current.Region):
		c.current.Region = region
		c.resetCosts(now)
	case grown != c.current.Region:
		c.current.Region = grown
		c.resetCosts(now)
	}
}

// resetCosts restarts the tile statistics, which were collected for another region.
func (c *Chooser) resetCosts(now time.Duration) {
	c.chosenAt = now
	c.bytes = [slots]int{}
	c.behind = [slots]bool{}
}

// stopVideo returns to tiles. It forgets past motion, so continuing motion must be detected again.
func (c *Chooser) stopVideo(now time.Duration) {
	clear(c.painted)
	c.current = Choice{Why: losslessReason(c.mode)}
	c.chosenAt = now
}

// tilesTooCostly reports whether tiles cost too much, why, and whether the link has fallen behind.
func (c *Chooser) tilesTooCostly(link Link) (reason words.Sentence, behind, costly bool) {
	cost, lateSlots := c.tileCost()
	limit := link.usableRate()
	viewerLimit := link.Most
	limitedByViewer := viewerLimit > 0 && limit == viewerLimit
	mostlyLate := lateSlots > slots/2

	switch {
	case limitedByViewer && (mostlyLate || cost > maxTileShare*viewerLimit):
		reason = words.Allowed.Say(formatMbit(viewerLimit)) // "N Mbit/s are allowed"
	case mostlyLate && limit > 0:
		reason = words.Carries.Say(formatMbit(limit)) // "the link carries N Mbit/s"
	case mostlyLate:
		reason = words.FallsBehind.Say() // the link is too slow, and its rate is unknown
	case cost > maxTileRate:
		reason = words.Took.Say(formatMbit(cost)) // the tiles "took N Mbit/s"
	default:
		return words.Sentence{}, false, false
	}
	return reason, mostlyLate, true
}

// tileCost returns the bytes a second that tiles used in the window, and the number of slots in
// which they fell behind.
func (c *Chooser) tileCost() (bytes float64, lateSlots int) {
	for i := range slots {
		bytes += float64(c.bytes[i])
		if c.behind[i] {
			lateSlots++
		}
	}
	return bytes / window.Seconds(), lateSlots
}

// usableRate returns the lower of the measured rate and the viewer's limit, in bytes a second, or
// zero if neither is set.
func (l Link) usableRate() float64 {
	switch {
	case l.Rate <= 0:
		return max(l.Most, 0)
	case l.Most > 0:
		return min(l.Rate, l.Most)
	}
	return l.Rate
}

// videoBitrate returns the bit rate for video in kbit/s: most of the link, but no more than is
// useful. It keeps the old rate if the new one is close to it.
func videoBitrate(l Link, old int) int {
	limit := l.usableRate()
	if limit == 0 {
		if old != 0 {
			return old
		}
		return 4000
	}

	kbit := min(max(int(limit*8/1000*0.75), 150), 10_000)
	if old != 0 && kbit > old*4/5 && kbit < old*5/4 {
		return old
	}
	return kbit
}

func formatMbit(bytes float64) string { return fmt.Sprintf("%.1f", bytes*8/1e6) }
