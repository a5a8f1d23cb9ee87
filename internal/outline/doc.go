// Package outline compares two versions of a file of settings by the things that they name, such as
// receivers or rules. The order, the layout and the comments of the file do not count.
package outline
