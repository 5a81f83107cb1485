// Package repository keeps backups in a folder or under an S3 prefix, with one
// subfolder for each cluster ID.
//
// It promises that a listed backup was read back whole: its marker, a file with
// its SHA-256, is written last and deleted first. Retention deletes only files
// with this package's names in one cluster's subfolder.
//
// It never decrypts a backup, and never asks a cloud for credentials unless
// S3Options.CloudRole is set.
//
// Only the command line calls it. Nodes never see a bucket.
package repository
