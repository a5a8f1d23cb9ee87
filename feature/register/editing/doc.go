// Package editing lists, searches, edits, erases and undoes the rows of every table.
//
// The same code serves all tables. Only a few rules depend on the table. For example, erasing a
// person also removes their name from other rows, and a loan's step can only be undone as a whole.
package editing
