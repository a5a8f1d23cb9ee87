//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/bench/benchmesh"
	"warren/internal/retry"
	"warren/internal/testing/linktest"
)

// The targets on the bad link, in milliseconds.
const (
	firstPictureTarget = 4000
	wholeChangeTarget  = 1500
)

// judgedRoundsFactor multiplies the rounds on the bad link. A lost packet nearly doubles the time of
// a change, so the median of a few rounds would be a matter of luck.
const judgedRoundsFactor = 5

// wholePictures are a tool's times, on one link, until the page shows a whole screen of text.
type wholePictures struct {
	first, change sample
	kilobytes     sample // of a change
}

type linkResult struct {
	link         linktest.Case
	ours, theirs wholePictures
}

// onSlowLinks measures warren and TigerVNC on each link, or only on the one that is named.
func onSlowLinks(ctx context.Context, kids *children, warren string, rounds int, name string) (results []linkResult, err error) {
	links := slices.DeleteFunc(linktest.Cases(), func(c linktest.Case) bool { return name != "" && c.Name != name })
	if len(links) == 0 {
		return nil, fmt.Errorf("no link is called %q", name)
	}

	shapers := newShapers(thin)
	far, end, err := openWire(ctx, shapers)
	if err != nil {
		return nil, err
	}
	defer end()

	_, err = atPlace(ctx, kids, far, warren, ":93", 48300, func(r *run, _ *mesh, all []*tool, _ string) error {
		for _, link := range links {
			result := linkResult{link: link}
			linkRounds := rounds
			if link.Link == linktest.Bad() {
				linkRounds *= judgedRoundsFactor
			}

			for range linkRounds {
				for i, into := range []*wholePictures{&result.ours, &result.theirs} {
					if err := r.measureWholePictures(all[i], shapers, link, into); err != nil {
						return fmt.Errorf("%s on the link %q: %w", all[i].name, link.Name, err)
					}
					fmt.Printf("%s, %s: %.0f\n", link.Name, all[i].name, *into)
				}
			}
			results = append(results, result)
		}
		return nil
	})
	return results, err
}

// measureWholePictures opens a session, and then changes the whole screen twice.
func (r *run) measureWholePictures(c *tool, shapers shaperPair, link linktest.Case, into *wholePictures) error {
	shapers.change(link.InitialLink())
	r.stopOtherServers(c)
	url, err := c.open(r.ctx)
	if err != nil {
		return err
	}

	const firstShade = 240
	r.painter.fillWithText(firstShade)
	began := time.Now()
	if _, err := r.browser.do("open", map[string]any{"url": url}); err != nil {
		return err
	}
	defer r.leave()
	if err := r.awaitShade(firstShade, began, &into.first); err != nil {
		return err
	}

	shapers.change(link.Link)
	for _, shade := range []uint32{190, 140} {
		retry.Pause(r.ctx, 2*time.Second)
		before, err := sent(r.ctx, r.at.viewer, c.port)
		if err != nil {
			return err
		}

		began := time.Now()
		r.painter.fillWithText(shade)
		if err := r.awaitShade(shade, began, &into.change); err != nil {
			return err
		}

		after, err := sent(r.ctx, r.at.viewer, c.port)
		if err != nil {
			return err
		}
		into.kilobytes = append(into.kilobytes, float64(after-before)/1000)
	}
	return nil
}

func (r *run) awaitShade(shade uint32, began time.Time, into *sample) error {
	got, err := r.browser.do("shade", map[string]any{"shade": shade})
	if err == nil {
		*into = append(*into, float64(stamp(got.MS).Sub(began).Milliseconds()))
	}
	return err
}

// fillWithText covers the screen with random text on a shade of grey. The page recognises the shade
// between the letters.
func (p *painter) fillWithText(shade uint32) {
	const (
		lineHeight = 20
		halfLine   = 160 // characters of 6 pixels
	)
	root := xproto.Drawable(p.root)
	grey := shade * 0x010101

	xproto.GrabServer(p.x)
	xproto.ChangeGC(p.x, p.draw, xproto.GcForeground, []uint32{grey})
	xproto.PolyFillRectangle(p.x, root, p.draw, []xproto.Rectangle{{Width: 1920, Height: 1080}})
	xproto.ChangeGC(p.x, p.draw, xproto.GcForeground|xproto.GcBackground, []uint32{0, grey})
	for y := int16(14); y < 1080; y += lineHeight {
		for _, x := range []int16{0, 960} {
			xproto.ImageText8(p.x, halfLine, root, p.draw, x, y, randomLine()[:halfLine])
		}
	}
	xproto.UngrabServer(p.x)
	p.x.Sync()
}

func (r *report) writeSlowLinks(page *benchmesh.Page) {
	page.WriteString("\n## Whole pictures on slow links\n\n")
	if len(r.links) == 0 {
		page.Line("Not measured: %s.", r.linksWhy)
		return
	}

	page.WriteString("The screen is full of random text, and the time ends when all of it is on the page's canvas. " +
		"The first picture counts from opening the page. The links are those of [the terminals](sessions.md), " +
		"and the falling rate falls after the first picture. warren has userspace tunnels, and TigerVNC uses the bare link. " +
		fmt.Sprintf("The bad link gets %d times as many rounds as the others.\n\n", judgedRoundsFactor))
	page.Line("| | warren | TigerVNC + noVNC | target | verdict |\n|---|---|---|---|---|")
	for _, result := range r.links {
		writeRow := func(what string, ours, theirs sample, target float64) {
			judgement := "| reported"
			if result.link.Link == linktest.Bad() {
				judgement = fmt.Sprintf("%.1f s, and TigerVNC's time | %s", target/1000, verdict(ours.at(0.5), min(target, theirs.at(0.5))))
			}
			page.Line("| %s link: %s | %.2f s | %.2f s | %s |", result.link.Name, what, ours.at(0.5)/1000, theirs.at(0.5)/1000, judgement)
		}
		writeRow("the first whole picture", result.ours.first, result.theirs.first, firstPictureTarget)
		writeRow("a change of the whole screen", result.ours.change, result.theirs.change, wholeChangeTarget)
	}
	page.Line("\nA change takes %.0f kB with warren, and %.0f kB with TigerVNC.", r.links[0].ours.kilobytes.at(0.5), r.links[0].theirs.kilobytes.at(0.5))
}
