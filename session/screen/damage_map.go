package screen

import (
	"image"
	"slices"
)

// cellSize is the side of the square cells in which damage is tracked, in pixels.
const cellSize = 64

// damageMap tracks damage: the parts of the picture that may differ from the viewer's copy. It uses
// constant memory, because it keeps only the bounding rectangle of the damage in each cell.
type damageMap struct {
	size    image.Point
	columns int
	cells   []image.Rectangle
	dirty   bool // at least one cell is damaged
}

func newDamageMap(size image.Point) *damageMap {
	columns := (size.X + cellSize - 1) / cellSize
	rows := (size.Y + cellSize - 1) / cellSize
	return &damageMap{size: size, columns: columns, cells: make([]image.Rectangle, columns*rows)}
}

// add notes damage, in pixels of the picture.
func (d *damageMap) add(r image.Rectangle) {
	r = r.Intersect(image.Rectangle{Max: d.size})
	if r.Empty() {
		return
	}

	d.dirty = true
	for row := r.Min.Y / cellSize; row*cellSize < r.Max.Y; row++ {
		for column := r.Min.X / cellSize; column*cellSize < r.Max.X; column++ {
			at := image.Rect(column*cellSize, row*cellSize, column*cellSize+cellSize, row*cellSize+cellSize)
			c := &d.cells[row*d.columns+column]
			*c = c.Union(r.Intersect(at))
		}
	}
}

// takeRects returns all damage and clears the map. The rectangles do not overlap, have at most
// MaxGrab pixels each, and are sorted largest first.
func (d *damageMap) takeRects() (out []image.Rectangle) {
	if !d.dirty {
		return nil
	}

	d.dirty = false
	rows := len(d.cells) / d.columns
	for row := range rows {
		for first := 0; first < d.columns; first++ {
			if d.cells[row*d.columns+first].Empty() {
				continue
			}

			// Grow a block of damaged cells to the right, and then downwards.
			end := first
			for end < d.columns && !d.cells[row*d.columns+end].Empty() && (end-first)*cellSize*cellSize < MaxGrab {
				end++
			}
			below := row + 1
			for below < rows && (end-first)*(below-row+1)*cellSize*cellSize <= MaxGrab && d.allDamaged(below, first, end) {
				below++
			}

			out = append(out, d.takeBlock(row, below, first, end))
			first = end - 1
		}
	}

	slices.SortStableFunc(out, func(a, b image.Rectangle) int { return b.Dx()*b.Dy() - a.Dx()*a.Dy() })
	return out
}

// allDamaged reports whether all cells of a row in the columns [first, end) are damaged.
func (d *damageMap) allDamaged(row, first, end int) bool {
	return !slices.ContainsFunc(d.cells[row*d.columns+first:row*d.columns+end], image.Rectangle.Empty)
}

// takeBlock clears the cells in the rows [row, below) and the columns [first, end), and returns the
// bounding rectangle of their damage.
func (d *damageMap) takeBlock(row, below, first, end int) (all image.Rectangle) {
	for ; row < below; row++ {
		cells := d.cells[row*d.columns+first : row*d.columns+end]
		for _, c := range cells {
			all = all.Union(c)
		}
		clear(cells)
	}
	return all
}

// clearCells forgets the damage in the cells that r covers.
func (d *damageMap) clearCells(r image.Rectangle) {
	for row := r.Min.Y / cellSize; row*cellSize < r.Max.Y; row++ {
		first := r.Min.X / cellSize
		end := (r.Max.X + cellSize - 1) / cellSize
		clear(d.cells[row*d.columns+first : row*d.columns+end])
	}
	d.dirty = slices.ContainsFunc(d.cells, func(c image.Rectangle) bool { return !c.Empty() })
}
