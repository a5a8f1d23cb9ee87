package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/client"
)

type savingsJSON struct {
	reportJSON
	// Total is [all that the findings cost a year](reports.md#costs), with one amount for each currency.
	Total []*moneyJSON `json:"total"`
	// Unpriced counts the findings whose cost is wholly or partly unknown.
	Unpriced uint32 `json:"unpriced"`
	// Unchecked says what could not be checked.
	Unchecked []string          `json:"unchecked"`
	Kinds     []savingsKindJSON `json:"kinds"`
	// Findings has at most 1,000 of each kind, while `kinds.count` and `content` have all.
	Findings []savingJSON `json:"findings"`
	savedJSON
}

type savingsKindJSON struct {
	// Kind is `idle`, `oversized`, `unused seats`, `too few seats`, `overlap`, `virtualise`, `laptop` or `job`.
	Kind  string `json:"kind"`
	Count uint32 `json:"count"`
	// NotJudged counts the things that could not be judged for lack of readings or fields.
	NotJudged uint32       `json:"not_judged"`
	Total     []*moneyJSON `json:"total"`
	savedJSON
}

// savedJSON is what can be saved a year, and apart from that what was paid once.
type savedJSON struct {
	// Saving is [what can be saved a year](reports.md#what-can-be-saved). Each finding and the whole report have
	// this and `one_off` too.
	Saving []*moneyJSON `json:"saving"`
	// OneOff is what was paid once.
	OneOff []*moneyJSON `json:"one_off"`
}

type savingJSON struct {
	Kind     string `json:"kind"`
	Name     string `json:"name"`
	Customer string `json:"customer"`
	// Rows has the IDs of up to 20 rows that the finding is about.
	Rows     []string `json:"rows"`
	Evidence string   `json:"evidence"`
	// Figures has the known numbers of the evidence, with shares from 0 to 1. For a licence's seats the keys
	// are `seats`, `used`, `unused`, `over` and `unknown_machines`.
	Figures map[string]float64 `json:"figures"`
	// Cost is what the finding [costs a year](reports.md#costs).
	Cost []*moneyJSON `json:"cost"`
	// Unpriced says that the cost is wholly or partly unknown.
	Unpriced bool `json:"unpriced"`
	// Command is the command line that makes the job, for a finding of the kind `job`.
	Command string `json:"command"`
	// Decision is the ID of the newest decision about the finding, if there is one.
	Decision string `json:"decision"`
	savedJSON
}

func savingsOf(head reportJSON, r *registerv1.SavingsResponse) savingsJSON {
	amounts := func(list []string) []*moneyJSON { return nonNil(mapped(list, moneyOf)) }
	saved := func(saving, oneOff []string) savedJSON { return savedJSON{amounts(saving), amounts(oneOff)} }
	out := savingsJSON{head, amounts(r.GetTotal()), r.GetUnpriced(), nonNil(r.GetUnchecked()), nil, []savingJSON{}, saved(r.GetSaving(), r.GetOneOff())}
	for _, g := range r.GetGroups() {
		out.Kinds = append(out.Kinds, savingsKindJSON{g.GetKind(), g.GetCount(), g.GetNotJudged(), amounts(g.GetTotal()), saved(g.GetSaving(), g.GetOneOff())})
		for _, f := range g.GetFindings() {
			out.Findings = append(out.Findings, savingJSON{
				g.GetKind(), f.GetName(), f.GetCustomer(), nonNil(mapped(f.GetRows(), (*registerv1.Row).GetId)), f.GetEvidence(), f.GetFigures(),
				amounts(f.GetCost()), f.GetUnpriced(), f.GetCommand(), f.GetDecision().GetId(), saved(f.GetSaving(), f.GetOneOff()),
			})
		}
	}
	return out
}

func newReportSavings(a *app) *cobra.Command {
	return a.documentCommand(&cobra.Command{
		Use:   "savings",
		Short: "Find where money and time could be saved",
		Long: `Name idle and oversized machines, unused seats of licences, products that overlap,
servers that could be virtual, desktops that could be laptops, and commands that
are run by hand again and again. Each has its evidence and what it can save a
year, from the register and the last 30 days. Purchases that are paid are listed
apart, as one-off costs. Without a controller, the report has what the register
alone can say, and names what it could not check.`,
		Example: "  warren report savings\n  warren report savings --customer acme --out acme.html",
	}, func(ctx context.Context, c *client.Local, req documentRequest) (*fleetv1.RenderedReport, func(reportJSON) any, error) {
		r, err := c.Savings.Savings(ctx, &registerv1.SavingsRequest{Customer: req.customer, Language: req.language, Format: req.format})
		a.sayFreshness(r.GetFreshness())
		return r.GetRendered(), func(head reportJSON) any {
			// JSON of report savings.
			return savingsOf(head, r)
		}, err
	})
}

// seatsJSON has null for what is unknown.
type seatsJSON struct {
	Programs []string `json:"programs"`
	Seats    *uint32  `json:"seats"`
	Used     *uint32  `json:"used"`
	Unused   *uint32  `json:"unused"`
	Over     *uint32  `json:"over"`
	// UnknownMachines counts the machines whose programs are unknown.
	UnknownMachines uint32 `json:"unknown_machines"`
	// SharedWith counts the other licences for the same programs.
	SharedWith uint32 `json:"shared_with"`
	// Machines names up to 200 machines that take a seat.
	Machines []string `json:"machines"`
	// Lapsed means that the licence has ended or has not begun.
	Lapsed bool `json:"lapsed"`
	// Unchecked says why the programs of all machines are unknown, if they are.
	Unchecked string `json:"unchecked"`
}

// seatsOfRow is nil for a row that is no licence.
func seatsOfRow(ctx context.Context, c *client.Local, r *registerv1.Row) (*seatsJSON, error) {
	if r.GetTable() != book.Contracts {
		return nil, nil
	}
	s, err := c.Savings.Seats(ctx, &registerv1.RowName{Row: r.GetId()})
	if !s.GetLicence() {
		return nil, err
	}
	return &seatsJSON{
		s.GetPrograms(), s.Seats, s.Used, s.Unused, s.Over, s.GetUnknownMachines(), s.GetSharedWith(), nonNil(s.GetMachines()), s.GetLapsed(), s.GetUnchecked(),
	}, nil
}

// lines are for register show; none for nil.
func (s *seatsJSON) lines() (lines [][]string) {
	add := func(key, format string, args ...any) {
		lines = append(lines, []string{key, oneLine(fmt.Sprintf(format, args...))})
	}
	switch {
	case s == nil:
		return nil
	case s.Lapsed:
		add("seats used", "not counted: the licence has ended or has not begun")
	case s.Used == nil && s.Unchecked != "":
		add("seats used", "unknown: %s", s.Unchecked)
	case s.Used == nil:
		add("seats used", "unknown: no installed program matches %s; name it with the field program", strings.Join(s.Programs, ", "))
	case s.Seats == nil:
		add("seats used", "%d", *s.Used)
	case *s.Over > 0:
		add("seats used", "%d of %d: %d too many", *s.Used, *s.Seats, *s.Over)
	default:
		add("seats used", "%d of %d, and %d unused", *s.Used, *s.Seats, *s.Unused)
	}
	if s.UnknownMachines > 0 {
		add("", "machines whose programs are unknown, and which may take a seat: %d", s.UnknownMachines)
	}
	if s.SharedWith > 0 {
		add("", "%d licences are for these programs, and the oldest is filled first", s.SharedWith+1)
	}
	if n := len(s.Machines); n > 0 && int(*s.Used) > n {
		add("installed on", "%s and %d more", strings.Join(s.Machines, ", "), int(*s.Used)-n)
	} else if n > 0 {
		add("installed on", "%s", strings.Join(s.Machines, ", "))
	}
	return lines
}
