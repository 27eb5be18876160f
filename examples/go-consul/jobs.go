package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/hashicorp/consul/api"
)

// A holder repeats a read that got the status 500 this often, so that an election in the registry does not end its work.
const monitorRetries = 3

// reportUnderLock waits for a lock, so that only one instance works on the report.
func reportUnderLock(stopped context.Context, client *api.Client) error {
	lock, err := client.LockOpts(&api.LockOptions{Key: "jobs/report", MonitorRetries: monitorRetries})
	if err != nil {
		return err
	}
	lost, err := lock.Lock(stopped.Done())
	if lost == nil {
		return err
	}
	work(stopped, lost, "report")
	return lock.Unlock()
}

// exportUnderSemaphore waits for a slot of a semaphore, so that at most two instances work on the export.
func exportUnderSemaphore(stopped context.Context, client *api.Client) error {
	options := &api.SemaphoreOptions{Prefix: "jobs/export", Limit: 2, MonitorRetries: monitorRetries}
	semaphore, err := client.SemaphoreOpts(options)
	if err != nil {
		return err
	}
	lost, err := semaphore.Acquire(stopped.Done())
	if lost == nil {
		return err
	}
	work(stopped, lost, "export")
	return semaphore.Release()
}

// work stands for a job, which must end as soon as the channel lost is closed.
func work(stopped context.Context, lost <-chan struct{}, name string) {
	fmt.Println(name, "begins")
	select {
	case <-lost:
	case <-stopped.Done():
	}
	fmt.Println(name, "ends")
}

// repeat competes for a job again after each loss and each error, until the program stops.
func repeat(stopped context.Context, client *api.Client, job func(context.Context, *api.Client) error) {
	for stopped.Err() == nil {
		if err := job(stopped, client); err != nil {
			log.Print(err)
			time.Sleep(time.Second)
		}
	}
}
