//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
)

// sample is one thing measured several times, in ms.
type sample []float64

func (s sample) at(p float64) float64 { return benchmesh.Quantile(s, p) }

// figures are what is known of one tool.
type figures struct {
	shown, early view
	first        sample
	work         map[string]*worked
	failed       []string
}

// view is how late a picture is, and a key's: shown by the browser, or early,
// on the page's canvas.
type view struct {
	glass, rtt sample
	painted    int
}

// worked is one kind of work on the screen.
type worked struct {
	rates
	behind  sample
	painted int
	mode    string
}

// rates are means over rounds.
type rates struct {
	kbit, shown float64 // a second
	cpu         float64 // of a core
	rounds      int
}

// turn adds a round: so many bytes and pictures, and CPU time, in took.
func (r *rates) turn(bytes, pictures int, cpu, took time.Duration) {
	mean := func(old, now float64) float64 { return (old*float64(r.rounds) + now) / float64(r.rounds+1) }
	r.kbit = mean(r.kbit, float64(bytes)*8/1000/took.Seconds())
	r.shown = mean(r.shown, float64(pictures)/took.Seconds())
	r.cpu = mean(r.cpu, cpu.Seconds()/took.Seconds())
	r.rounds++
}

// run is what the measuring shares.
type run struct {
	ctx     context.Context //nolint:containedctx // the run's
	at      place
	numbers *numbers
	painter *painter // nil on Wayland
	browser *browser
	all     []*tool
	got     map[string]*figures
}

func (r *run) of(c *tool) *figures {
	f, ok := r.got[c.name]
	if !ok {
		f = &figures{work: map[string]*worked{}}
		r.got[c.name] = f
	}
	return f
}

// stopOtherServers lets only c run, because each server is told of all that is painted.
func (r *run) stopOtherServers(c *tool) {
	for _, other := range r.all {
		s := syscall.SIGSTOP
		if other == c {
			s = syscall.SIGCONT
		}
		if !strings.HasPrefix(other.name, ours) { // a node that shows nobody anything is still by itself
			_ = syscall.Kill(other.device, s)
		}
	}
}

// look opens a tool's page and waits for its picture.
func (r *run) look(c *tool) error {
	r.stopOtherServers(c)
	url, err := c.open(r.ctx)
	if err != nil {
		return err
	}
	if _, err := r.browser.do("open", map[string]any{"url": url}); err != nil {
		return err
	}
	r.numbers.next()
	if _, err := r.browser.do("ready", nil); err != nil {
		return err
	}
	retry.Pause(r.ctx, 700*time.Millisecond)
	return nil
}

func (r *run) leave() { _, _ = r.browser.do("close", nil) }

// delays are the times from a number's painting to its being seen.
func (r *run) delays(list []seen) (out sample) {
	for _, s := range list {
		if painted, ok := r.numbers.when(uint16(s[0])); ok {
			out = append(out, float64(stamp(s[1]).Sub(painted))/float64(time.Millisecond))
		}
	}
	return out
}

// glass measures from glass to glass, then keys there and back.
func (r *run) glass(c *tool, early bool, length time.Duration, keys int) error {
	if err := r.look(c); err != nil {
		return err
	}
	defer r.leave()
	v := &r.of(c).shown
	if early {
		v = &r.of(c).early
		if _, err := r.browser.do("early", nil); err != nil {
			return err
		}
	}
	r.numbers.forget()
	stop := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.numbers.ticks(stop)
	}()
	got, err := r.browser.do("watch", map[string]any{"ms": length.Milliseconds()})
	close(stop)
	<-done
	if err != nil {
		return err
	}
	v.glass = append(v.glass, r.delays(got.Seen)...)
	v.painted += r.numbers.count()
	fmt.Printf("        glass %.1f ms, p95 %.1f, so far\n", v.glass.at(0.5), v.glass.at(0.95))
	r.numbers.listen(true)
	defer r.numbers.listen(false)
	retry.Pause(r.ctx, 300*time.Millisecond)
	got, err = r.browser.do("keys", map[string]any{"n": keys})
	v.rtt = append(v.rtt, got.RTT...)
	return err
}

// working measures while something happens on the screen. A number is painted
// with each step, so what is seen of the numbers is what is seen of the work.
func (r *run) working(c *tool, w *work, length time.Duration) error {
	if err := r.look(c); err != nil {
		return err
	}
	defer r.leave()
	stop := w.play(r.numbers.next)
	retry.Pause(r.ctx, time.Second)
	r.numbers.forget()
	before, err := sent(r.ctx, r.at.viewer, c.port)
	cpu := benchmesh.TreeProcessorTime(c.device)
	began := time.Now()
	var got answer
	if err == nil {
		got, err = r.browser.do("watch", map[string]any{"ms": length.Milliseconds()})
	}
	took := time.Since(began)
	cpu = benchmesh.TreeProcessorTime(c.device) - cpu
	after, err2 := sent(r.ctx, r.at.viewer, c.port)
	quality, _ := r.browser.do("quality", nil)
	stop()
	if err != nil || err2 != nil {
		return errors.Join(err, err2)
	}
	f := r.of(c)
	o, ok := f.work[w.name]
	if !ok {
		o = &worked{}
		f.work[w.name] = o
	}
	delays := r.delays(got.Seen)
	o.behind = append(o.behind, delays...)
	o.turn(int(after-before), len(delays), cpu, took)
	o.painted += r.numbers.count()
	o.mode = quality.Mode
	return nil
}
