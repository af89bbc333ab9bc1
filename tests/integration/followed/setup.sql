-- Input of job.toml: 200 sales of ten days. Everything is computed, so that every run of this script gives the same rows.
BEGIN;

DROP TABLE IF EXISTS public.sales;

CREATE TABLE public.sales (
    sale_id integer PRIMARY KEY,
    sold_on date NOT NULL,
    pieces integer NOT NULL,
    amount numeric(10, 2) NOT NULL
);

INSERT INTO public.sales
SELECT n, DATE '2026-09-01' + n % 10, n % 4 + 1, (n * 31 % 120 + 1) * 0.25
FROM generate_series(1, 200) AS n;

COMMIT;
