package main

import "github.com/mattn/go-runewidth"

// ruler measures text in the cells of a terminal. The library's default follows the
// locale, and in East Asian ones takes "…" and the bars of trends for two cells.
func ruler() *runewidth.Condition { return &runewidth.Condition{StrictEmojiNeutral: true} }

// widthOf is how many cells text takes: two for a wide character, none for a combining mark.
func widthOf(text string) int { return ruler().StringWidth(text) }

// fixedWidth cuts or pads text to so many cells.
func fixedWidth(text string, cells int) string {
	return ruler().FillRight(ruler().Truncate(text, cells, ""), cells)
}
