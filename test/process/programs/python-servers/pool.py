"""Prints how many lookups in a pool of multiprocessing returned the right service. The argument is the start method."""

import multiprocessing
import sys

import app

if __name__ == "__main__":
    questions = [(kind, name) for kind in app.lookups for name in ("billing", "mail")] * 20
    with app.client.registered("pool", "1.0.0", {"CLI": "pool"}, handle_signals=True):
        with multiprocessing.get_context(sys.argv[1]).Pool(3) as pool:
            answers = pool.starmap(app.look_up, questions, chunksize=1)
        right = sum(answer["name"] == name for answer, (_, name) in zip(answers, questions))
        print(f"{right} right, parent {app.client.get_service('pool')['status']}")
