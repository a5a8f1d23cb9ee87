// Package budget bounds the memory that a PromQL expression takes in addition to its samples.
//
// Prometheus' engine counts samples, but not the labels and series that an expression creates.
// label_join and label_replace can multiply a label's length, count_values creates a series for
// each value, and a join copies such labels to every series of its other side. So Exec wraps the
// input of each such operation in a meter: a function that passes the samples on and adds up what
// the operation will cost. The engine evaluates an input for all steps before it uses the input, so
// a query is refused before the memory is allocated.
//
// CheckPatterns bounds the memory of regular expressions, which the parser compiles.
package budget
