// Package repository keeps backups in a folder or under an S3 prefix, with one
// subfolder for each cluster ID.
//
// It promises that every listed backup was read back and verified. A backup is listed only if it has a marker, a
// file with its SHA-256, which is written last and deleted first. Retention deletes only files that match this
// package's naming scheme, in one cluster's subfolder.
//
// It never decrypts a backup, and never asks a cloud for credentials unless
// S3Options.CloudRole is set.
//
// Only the command line calls it. Nodes never see a bucket.
package repository
