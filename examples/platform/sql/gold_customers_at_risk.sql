-- Regular customers with the chance that they buy nothing in the next 90 days, the greatest first.
WITH asked AS (
    SELECT customer_id, country, :today AS day
    FROM bronze.customers
)
SELECT a.customer_id,
       f.orders,
       f.spent,
       predict('churn', f.orders, f.returned, f.spent, datediff(a.day, f.day), a.country) AS risk
FROM asked AS a
ASOF JOIN features.customers AS f MATCH_CONDITION (a.day >= f.day) ON a.customer_id = f.customer_id
WHERE f.orders >= 5
ORDER BY risk DESC, a.customer_id
