"""A bank that ignores repeated requests, and a customer whose retries defeat that."""

import itertools
import socket
import sys
import time

PORT = 7000
request_ids = itertools.count(1)


def serve() -> None:
    deposits: dict[str, int] = {}
    listener = socket.create_server(("", PORT))
    while True:
        with listener.accept()[0] as connection, open("journal", "a") as journal:
            request_id, amount = connection.recv(100).decode().split()
            if request_id not in deposits:
                deposits[request_id] = int(amount)
                print(f"request {request_id} deposits {amount}", file=journal)
            connection.sendall(str(sum(deposits.values())).encode())


def deposit(amount: int) -> int:
    while True:
        request_id = next(request_ids)
        try:
            with socket.create_connection(("bank", PORT), timeout=1) as connection:
                connection.sendall(f"{request_id} {amount}".encode())
                return int(connection.recv(100))
        except OSError:
            time.sleep(0.1)


def save_up() -> None:
    expected = 0
    for amount in (10, 20, 30):
        expected += amount
        balance = deposit(amount)
        time.sleep(2)
        assert balance == expected, f"the balance is {balance}, expected {expected}"


serve() if sys.argv[1] == "bank" else save_up()
