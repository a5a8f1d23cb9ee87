package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/mattn/go-runewidth"
)

func TestTablesAreMeasuredInCells(t *testing.T) {
	rows := [][]string{{"SITE", "N"}, {"東京本社", "1"}, {"Ko\u0308ln", "2"}, {"▁▂…", "3"}}
	for columns, want := range map[int][]string{
		0: {"SITE      N", "東京本社  1", "Ko\u0308ln      2", "▁▂…       3"},
		8: {"SITE   N", "東京   1", "本社", "Ko\u0308ln   2", "▁▂…    3"},
	} {
		if diff := cmp.Diff(want, layOut(rows, columns)); diff != "" {
			t.Errorf("in %d columns (-want +got):\n%s", columns, diff)
		}
	}
	if got := fixedWidth("東京本社", 5); got != "東京 " {
		t.Errorf("cut to five cells: %q", got)
	}
}

func TestWidthsIgnoreTheLocale(t *testing.T) {
	was := runewidth.DefaultCondition.EastAsianWidth
	t.Cleanup(func() { runewidth.DefaultCondition.EastAsianWidth, runewidth.EastAsianWidth = was, was })
	runewidth.DefaultCondition.EastAsianWidth, runewidth.EastAsianWidth = true, true
	if got := widthOf("▁▂…"); got != 3 {
		t.Errorf("three narrow characters take %d cells", got)
	}
}
