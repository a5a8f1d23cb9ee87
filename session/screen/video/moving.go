package video

import (
	"image"
	"math/bits"
)

// markMoving marks the cells of the picture that were painted in at least minSlots of the recent
// time slots.
func (c *Chooser) markMoving(minSlots int) {
	for i, p := range c.painted {
		c.moving[i] = bits.OnesCount16(p) >= minSlots
	}
}

// movingBounds returns the bounding rectangle of all marked cells.
func (c *Chooser) movingBounds() (out image.Rectangle) {
	for i, m := range c.moving {
		if m {
			out = out.Union(c.cellRect(i%c.columns, i/c.columns))
		}
	}
	return out
}

// mainRegion returns the bounds of the largest cluster of marked cells, merged with the clusters
// that are of similar size or nearby. Small, distant clusters are left out: a clock that ticks in a
// corner costs little as tiles, and would stretch the region over the whole screen. mainRegion
// clears the marks.
func (c *Chooser) mainRegion() (out image.Rectangle) {
	c.clusters = c.clusters[:0]
	largest := 0
	for i, m := range c.moving {
		if !m {
			continue
		}
		c.clusters = append(c.clusters, c.takeCluster(i))
		if area(c.clusters[len(c.clusters)-1]) > area(c.clusters[largest]) {
			largest = len(c.clusters) - 1
		}
	}
	if len(c.clusters) == 0 {
		return out
	}

	out = c.clusters[largest]
	for grew := true; grew; {
		grew = false
		for _, cluster := range c.clusters {
			merged := out.Union(cluster)
			if merged == out {
				continue
			}

			isLarge := area(cluster)*2 >= area(out)
			isNearby := area(merged)*2 <= (area(out)+area(cluster))*3
			if isLarge || isNearby {
				out = merged
				grew = true
			}
		}
	}
	return out
}

// takeCluster returns the bounding rectangle of the marked cells that are connected to cell i, and
// clears their marks.
func (c *Chooser) takeCluster(i int) (out image.Rectangle) {
	c.moving[i] = false
	for todo := append(c.todo[:0], i); len(todo) > 0; {
		i = todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		x := i % c.columns
		y := i / c.columns
		out = out.Union(c.cellRect(x, y))

		for ny := max(y-1, 0); ny <= y+1 && ny*c.columns < len(c.moving); ny++ {
			for nx := max(x-1, 0); nx <= min(x+1, c.columns-1); nx++ {
				if n := ny*c.columns + nx; c.moving[n] {
					c.moving[n] = false
					todo = append(todo, n)
				}
			}
		}
		c.todo = todo
	}
	return out
}

func area(r image.Rectangle) int { return r.Dx() * r.Dy() }
