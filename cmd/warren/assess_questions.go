package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/client"
)

const fiveQuestions = `  critical     Is it critical for the business?
  compatible   Is it compatible with the other systems?
  manageable   Can it be installed, upgraded and managed remotely?
  automatable  Can it be automated, fully or partly?
  reachable    Can its users reach it remotely?`

func (a *app) completeComponent(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	return a.rowNames(cmd.Context(), book.Components, typed), cobra.ShellCompDirectiveNoFileComp
}

func newAssessQuestions(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "questions [COMPONENT]",
		Short: "List the open questions, with what warren suggests",
		Long: `List the open questions, first those about what business operations need. With
a component, list all its questions; with an operation, also the open ones about
what it needs. Laptops and desktops of one model are listed once.

` + fiveQuestions,
		Example:           "  warren assess questions\n  warren assess questions Payroll",
		Args:              upTo(1),
		ValidArgsFunction: a.completeComponent,
	}
	req, customer := &registerv1.QuestionsRequest{}, a.registerCustomerFlag(cmd)
	cmd.Flags().Uint32Var(&req.Limit, "limit", 100, "at most that many components, up to 1000")
	cmd.Flags().Uint32Var(&req.Offset, "offset", 0, "leave out that many components first")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Customer, req.Row = validText(*customer), validText(strings.Join(args, ""))
		r, err := c.Assess.Questions(ctx, req)
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		if int(r.GetTotalComponents()) > len(r.GetComponents()) {
			a.say("These are %d of %d components, which have %s.", len(r.GetComponents()), r.GetTotalComponents(), count(uint64(r.GetTotalOpen()), "open question"))
		}
		if a.json {
			// JSON of assess questions.
			return a.printJSON(mapped(r.GetComponents(), assessmentOf))
		}
		var rows [][]string
		for i, one := range r.GetComponents() {
			name := briefName(one.GetComponent())
			if one.GetMachines() > 1 {
				name += fmt.Sprintf(" (1 of %d %s)", one.GetMachines(), oneLine(one.GetModel()))
			}
			for _, q := range one.GetQuestions() {
				if q.GetAnswer() == "" || i == 0 && len(args) > 0 {
					answer := cmp.Or(q.GetAnswer(), "open")
					if by := q.GetAnsweredBy(); by != "" {
						answer += ", as " + oneLine(by)
					}
					rows = append(rows, []string{name, q.GetKey(), answer, dash(q.GetSuggestion()), dash(evidenceWords(q))})
					name = ""
				}
			}
		}
		if r.GetTotalComponents() == 0 {
			a.say("No question is open.")
			return nil
		}
		return a.table([]string{"COMPONENT", "QUESTION", "ANSWER", "SUGGESTED", "EVIDENCE"}, rows)
	})
	return cmd
}

type assessmentJSON struct {
	briefRowJSON
	// Assessed is the day of the newest answer, such as `2026-04-03`.
	Assessed  string         `json:"assessed,omitempty"`
	NeededBy  string         `json:"needed_by,omitempty"`
	Questions []questionJSON `json:"questions"`
	// Model is there for a laptop or desktop.
	Model string `json:"model,omitempty"`
	// Machines is the number of machines of [that model](assessment.md#one-model-one-assessment).
	Machines uint32 `json:"machines,omitempty"`
}

type questionJSON struct {
	Question string `json:"question"`
	// Answer is empty for an open question.
	Answer     string `json:"answer"`
	Suggestion string `json:"suggestion"`
	Evidence   string `json:"evidence,omitempty"`
	Subject    string `json:"subject,omitempty"`
	Date       string `json:"date,omitempty"`
	// Outdated means that the evidence is too old for a suggestion.
	Outdated bool `json:"outdated,omitempty"`
	// AnsweredBy names another machine of the same model, from which this one takes the answer.
	AnsweredBy string `json:"answered_by,omitempty"`
}

func assessmentOf(one *registerv1.Assessment) assessmentJSON {
	return assessmentJSON{briefRowOf(one.GetComponent()), one.GetAssessed(), one.GetNeededBy(), mapped(one.GetQuestions(), func(q *registerv1.AssessmentQuestion) questionJSON {
		return questionJSON{q.GetKey(), q.GetAnswer(), q.GetSuggestion(), q.GetEvidence(), q.GetSubject(), q.GetDate(), q.GetOutdated(), q.GetAnsweredBy()}
	}), one.GetModel(), one.GetMachines()}
}

// evidenceWords says what was found, and when.
func evidenceWords(q *registerv1.AssessmentQuestion) string {
	found := map[string]string{
		"agent": "NAME has an agent", "source": "a source polls NAME", "private": "NAME is a private machine",
		"client": "NAME is a WireGuard client, without an agent", "no-device": "it has no agent and no source",
		"job": "the job NAME exists", "job-ended": "the job NAME has failed, expired or been cancelled",
		"job-missing": "there is no job NAME", "job-unknown": "the job NAME could not be looked up",
		"connected": "NAME connected", "refused": "NAME was refused", "unresolved": "NAME could not resolve the name",
		"unreachable": "NAME had no route", "timeout": "NAME got no answer", "conflict": "it conflicts with NAME",
	}
	text := strings.Replace(cmp.Or(found[q.GetEvidence()], q.GetEvidence()), "NAME", oneLine(q.GetSubject()), 1)
	date := q.GetDate()
	switch q.GetEvidence() {
	case "agent", "source":
		text += "; last contact " + cmp.Or(date, "unknown")
	case "job", "job-ended":
		text += "; last run " + cmp.Or(date, "unknown")
	default:
		if date != "" {
			text += " on " + date
		}
	}
	if q.GetOutdated() {
		text += ", which is too long ago"
	}
	return text
}

func newAssessAnswer(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "answer COMPONENT... QUESTION=ANSWER...",
		Short: "Answer questions about components",
		Long: `Answer with yes or no, and for automatable also with partly. "unknown" opens a
question again. conflicts_with names what a component is not compatible with. A
licence, or another row that something needs, is named like a component.

The first answer about a laptop or desktop holds for all of its model, except
critical=yes. A later answer about another of them holds for that one alone.

` + fiveQuestions,
		Example: `  warren assess answer erp critical=yes manageable=yes reachable=no
  warren assess answer lt-041 lt-042 lt-043 critical=no
  warren assess answer erp conflicts_with=crm`,
		Args: upTo(1010, "COMPONENT", "QUESTION=ANSWER"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			words, directive := a.completeComponent(cmd, args, typed)
			if len(args) > 0 {
				for _, key := range []string{"critical", "compatible", "manageable", "automatable", "reachable"} {
					words = append(words, key+"=yes", key+"=no", key+"=unknown")
				}
				words = append(words, "automatable=partly")
			}
			return words, directive
		},
	}
	customer := a.registerCustomerFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		named := slices.IndexFunc(args, func(arg string) bool { return strings.Contains(arg, "=") })
		if named < 0 {
			named = len(args)
		}
		req := &registerv1.AnswerRequest{Customer: validText(*customer), Rows: mapped(args[:named], validText)}
		if req.Answers, err = fieldValues(args[named:]); err != nil {
			return err
		}
		return a.answerQuestions(ctx, c, req, "These answers were given already.")
	})
	return cmd
}

func newAssessAccept(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "accept [COMPONENT...]",
		Short: "Answer open questions as warren suggests",
		Long: `Accept the suggestions for some components, or for all. A question that has an
answer keeps it. "register undo" takes the whole back.`,
		Example:           "  warren assess accept erp\n  warren assess accept --all --dry-run",
		Args:              upTo(1000),
		ValidArgsFunction: a.completeComponent,
	}
	req, customer := &registerv1.AnswerRequest{Accept: true}, a.registerCustomerFlag(cmd)
	cmd.Flags().BoolVar(&req.All, "all", false, "for all components that you may write")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "only count the suggestions")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Customer, req.Rows = validText(*customer), mapped(args, validText)
		return a.answerQuestions(ctx, c, req, "No open question has a suggestion.")
	})
	return cmd
}

// answerQuestions says unchanged where there is nothing to write.
func (a *app) answerQuestions(ctx context.Context, c *client.Local, req *registerv1.AnswerRequest, unchanged string) error {
	r, err := c.Assess.Answer(ctx, req)
	if err != nil {
		return err
	}
	a.sayFreshness(r.GetFreshness())
	what := fmt.Sprintf("%s about %s", count(uint64(r.GetAnswers()), "answer"), count(uint64(r.GetRows()), "component"))
	switch {
	case a.json:
		// JSON of assess answer, assess accept: `same_model` counts the other machines of the same model that
		// take an answer. `change` is for `register undo`, and is empty if nothing was written.
		return a.printJSON(map[string]any{"components": r.GetRows(), "answers": r.GetAnswers(), "change": r.GetChange(), "dry_run": req.GetDryRun(), "same_model": r.GetSameModel()})
	case r.GetRows() == 0:
		a.say("%s", unchanged)
	case req.GetDryRun():
		a.say("Would record %s.", what)
	default:
		a.say("Recorded %s.", what)
	}
	if n := r.GetSameModel(); n > 0 {
		a.say("This also holds for %s of the same model.", count(uint64(n), "other machine"))
	}
	return nil
}
