// Package budget bounds the memory that a PromQL expression takes beside its samples.
//
// Prometheus' engine counts samples, but neither the labels nor the series that an expression
// makes. label_join and label_replace multiply a label's length, count_values makes a series of
// each value, and a join copies such labels to every series of its other side. So Exec wraps the
// input of each of these in a function that passes its samples on and adds up what they will cost.
// The engine evaluates an input for all steps before it uses it, so a refusal comes before the
// memory is taken.
//
// CheckPatterns does the same for regular expressions, which the parser compiles.
package budget
