"""Starts a Celery worker for the broker at the given address, and checks that its tasks run as they should.

Each check that passes prints its name.
"""
import os
import subprocess
import sys
import time
import uuid
from datetime import datetime, timedelta, timezone

from celery import Celery

TIMEOUT_SECONDS = 60
PREFETCH = 2

# The worker imports this file, and finds the address and the queue in its environment.
if __name__ == "__main__":
    os.environ.update(CELERY_BROKER_URL=sys.argv[1], TASK_QUEUE=f"celery-{uuid.uuid4()}")

app = Celery("celery_tasks", broker=os.environ["CELERY_BROKER_URL"], backend="rpc://")
app.conf.update(task_default_queue=os.environ["TASK_QUEUE"], worker_concurrency=1, worker_prefetch_multiplier=PREFETCH)


@app.task
def add(left, right):
    return left + right


@app.task
def now():
    return time.time()


@app.task(bind=True, max_retries=2, acks_late=True)
def fail_at_first(self, failures):
    if self.request.retries < failures:
        raise self.retry(exc=ConnectionError("not yet"), countdown=0.1)
    return self.request.retries


def expect(expected, actual):
    if expected != actual:
        raise AssertionError(f"Expected {expected!r}, but got {actual!r}.")


def result():
    expect(5, add.delay(2, 3).get(TIMEOUT_SECONDS))


def retry():
    expect(2, fail_at_first.delay(2).get(TIMEOUT_SECONDS))


def exhausted_retries():
    failure = fail_at_first.delay(3).get(TIMEOUT_SECONDS, propagate=False)
    expect((ConnectionError, "not yet"), (type(failure), str(failure)))


def countdown_and_eta():
    start = time.time()
    tasks = [now.apply_async(countdown=1), now.apply_async(eta=datetime.now(timezone.utc) + timedelta(seconds=1))]
    for task in tasks:
        # The worker converts the time to another clock, which can make it a little early.
        expect(True, task.get(TIMEOUT_SECONDS) - start > 0.9)


def more_scheduled_than_prefetch():
    # The worker holds these tasks unacked, and gets the next one only because it raises its prefetch count.
    scheduled = {now.apply_async(countdown=600).id for _ in range(3 * PREFETCH)}
    expect(3, add.delay(1, 2).get(TIMEOUT_SECONDS))
    (held,) = app.control.inspect([WORKER], timeout=TIMEOUT_SECONDS).scheduled().values()
    expect(scheduled, {task["request"]["id"] for task in held})


def scheduled_tasks_outlive_the_worker():
    worker.terminate()
    expect(0, worker.wait(TIMEOUT_SECONDS))
    with app.connection_for_write() as connection:
        queue = app.conf.task_default_queue
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while connection.default_channel.queue_declare(queue, passive=True).message_count < 3 * PREFETCH:
            expect(True, time.monotonic() < deadline)
            time.sleep(0.05)
        expect(3 * PREFETCH, connection.default_channel.queue_delete(queue))


if __name__ == "__main__":
    WORKER = f"{app.conf.task_default_queue}@test"
    worker = subprocess.Popen(
        [sys.executable, "-B", "-m", "celery", "--app", "celery_tasks", "worker", "--hostname", WORKER],
        cwd=os.path.dirname(os.path.abspath(__file__)), stdout=sys.stderr)
    try:
        for check in (result, retry, exhausted_retries, countdown_and_eta, more_scheduled_than_prefetch,
                      scheduled_tasks_outlive_the_worker):
            check()
            print(check.__name__, flush=True)
    finally:
        worker.terminate()
        worker.wait(TIMEOUT_SECONDS)
