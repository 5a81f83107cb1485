// Package feature names the feature levels. A store's level decides which commands its log may hold.
//
// It promises that a released level never changes its number or its meaning.
//
// It imports nothing, so every program and the Go client can compare a store's level with these names.
package feature
